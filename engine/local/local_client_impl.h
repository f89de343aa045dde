// The class behind LocalClient. local_client.cc creates and closes it, append.cc brings entries
// into the queue of a shard, and outcomes.cc reports what the shard answered.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "engine/client/send_pace.h"
#include "engine/codec/compressor.h"
#include "engine/local/group_map.h"
#include "engine/local/local_client.h"
#include "engine/local/local_host.h"
#include "engine/local/shard_queue.h"
#include "wire/batch.h"
#include "wire/result.h"

namespace sluice {

class LocalClientImpl final : public LocalClient, private serving::LocalPort::Events {
 public:
  /// Takes over `wake_fd`, an eventfd; -1 at home in a shard, or with a waker.
  LocalClientImpl(const LocalOptions& options, bool takes_large, int wake_fd,
                  std::shared_ptr<LocalHost> host, LocalEvents& events);
  ~LocalClientImpl() override;

  Errc append(std::uint64_t tag, const LocalAppend& where,
              std::span<const std::byte> data) override;
  Errc append_in_epoch(std::uint64_t tag, const LocalEpochAppend& where,
                       std::span<const std::byte> data) override;
  Errc append_atomic(std::uint64_t tag, const LocalEpochAppend& where,
                     std::span<const std::byte> payload, std::uint32_t records,
                     Codec codec) override;
  Errc begin_epoch(std::uint64_t tag, const LocalEpoch& epoch) override;
  Errc log_end(std::uint64_t tag, const LocalLogEnd& question) override;
  void flush() override;
  std::size_t poll() override;
  void wait(std::uint32_t timeout_ms) override;
  void call() override;
  void turn_at(std::uint64_t deadline_ns) override;
  std::size_t pending() const override { return pending_; }
  void close() override;
  std::string_view why_invalid() const override { return why_invalid_; }
  Errc read(std::uint64_t tag, const LocalRead& what) override;
  const GroupView* view(GroupId group) const override;
  void arm() override;
  int descriptor() const override { return wake_fd_; }
  /// See shard_io().
  [[nodiscard]] io::Io* home_io() const {
    return options_.shard && queues_.front()->mailbox ? host_->io_of(*options_.shard) : nullptr;
  }

 private:
  /// Marks that events run.
  class Delivering {
   public:
    explicit Delivering(bool& flag) : flag_(flag) { flag_ = true; }
    ~Delivering() { flag_ = false; }
    Delivering(const Delivering&) = delete;
    Delivering& operator=(const Delivering&) = delete;

   private:
    bool& flag_;
  };

  struct OfGroup {
    std::uint32_t open = kNoBatch;    // number of the batch that gathers
    std::uint32_t newest = kNoBatch;  // of the batches with a producer that were not heard of
    bool gathering = false;           // in gathering_
    std::uint64_t queued_ns = 0;      // since when
    [[nodiscard]] bool is_unused() const {
      return open == kNoBatch && newest == kNoBatch && !gathering;
    }
  };

  // local_client.cc
  void attach(ShardId shard, std::size_t queue);
  void wake();
  // Of LocalPort::Events: on the shard's thread. noexcept: an exception of an event ends the
  // process here, with its reason, and does not unwind the shard.
  void on_turn() noexcept override;
  void on_closed(serving::LocalPort& port) override;

  /// nullptr: it belongs to another shard than the one that is home.
  [[nodiscard]] ShardQueue* queue_of(GroupId group) const {
    const std::uint32_t shard = group.value() % node_.shards;
    if (!options_.shard) return queues_[shard].get();
    return shard == options_.shard->value() ? queues_.front().get() : nullptr;
  }

  // append.cc: from an append to the queue of a shard
  Errc add_tag(GatheredBatch& open, std::uint64_t tag) {
    open.tags[open.count++] = tag;
    ++pending_;
    return Errc::kOk;
  }
  template <class Where>
  Errc append_to_new(ShardQueue& queue, std::uint64_t tag, const Where& where,
                     std::span<const std::byte> data);
  [[nodiscard]] bool knows(GroupId group) {
    return group.value() < known_below_ || find_new_groups(group);
  }
  [[nodiscard]] bool find_new_groups(GroupId group);
  [[nodiscard]] Result<ShardQueue*> queue_for(GroupId group, const char* broken_rule,
                                              std::size_t size_bytes);
  [[nodiscard]] Errc invalid(const char* rule) {
    why_invalid_ = rule;
    return Errc::kInvalidRequest;
  }
  [[nodiscard, gnu::cold]] Errc prepare_large(ShardQueue& queue, GroupId group,
                                              std::size_t size_bytes);
  [[nodiscard]] bool make_place(ShardQueue& queue, OfGroup& group);
  std::uint32_t open_batch(ShardQueue& queue, const BatchBuilder::Options& options);
  GatheredBatch& begin(ShardQueue& queue, const LocalAppend& where);
  GatheredBatch& begin(ShardQueue& queue, const LocalEpochAppend& where);
  void hand_over(ShardQueue& queue, std::uint32_t number);
  [[nodiscard]] Errc ask(ShardQueue& queue, std::uint64_t tag, serving::LocalQuestion question);
  void flush_at_pace();
  static void submit(ShardQueue& queue, std::uint32_t number);
  void ring(ShardQueue& queue);

  // outcomes.cc: from a shard's answers to the events
  [[nodiscard]] bool has_news() const;
  [[nodiscard]] bool has_rest(const ShardQueue& queue) const;
  std::size_t deliver_all();
  std::size_t report(ShardQueue& queue, const serving::LocalBatch& batch);
  std::size_t report_answer(GatheredBatch& gathered);
  std::size_t report_views(ShardQueue& queue);
  void note_answer(const ShardQueue& queue, const serving::LocalBatch& batch);
  void forget(ShardQueue& queue, std::uint32_t number);
  std::size_t refuse_rest(ShardQueue& queue);

  const LocalOptions options_;
  const LocalNode node_;
  const std::shared_ptr<LocalHost> host_;
  LocalEvents& events_;
  const int wake_fd_;
  const pid_t process_;  // a child process has a copy of this object, and no node

  std::vector<std::unique_ptr<ShardQueue>> queues_;  // by shard; one alone if a shard is home
  std::uint32_t known_below_;                        // the numbers of the groups that exist
  GroupMap<OfGroup> groups_;
  std::vector<GroupId> gathering_;  // that may have an open batch
  client::PortLoad load_;           // of the batches that were handed over
  std::size_t pending_ = 0;
  bool delivering_ = false;
  bool close_asked_ = false;
  std::atomic<bool> silent_{false};
  std::atomic<bool> sleeping_{false};
  std::atomic<std::thread::id> shard_thread_{};

  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t open_ports_ = 0;

  const bool takes_large_;  // entries above LocalOptions::batch_bytes
  const char* why_invalid_ = "";
  codec::Compressor compressor_;
  std::unordered_map<GroupId, GroupView> views_;
};

}  // namespace sluice
