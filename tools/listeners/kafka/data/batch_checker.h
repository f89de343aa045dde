// Validates the records of batches without holding up a shard: Raft runs on the same thread.
//
// A shard decompresses small batches itself, for a limited time in each request. The others go to
// one thread of the node. Later batches of their partition wait for them, and so keep their order.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <unordered_map>
#include <utility>

#include "tools/listeners/common/mailbox.h"
#include "tools/listeners/kafka/protocol/record_validator.h"
#include "wire/ids.h"

namespace sluice::kafka {

/// Runs jobs in their order. Make it outside of the shards: it would inherit their processor.
class CheckThread {
 public:
  using Job = std::move_only_function<void(Decompressor&, const std::function<bool()>& goes_on)>;

  CheckThread() = default;
  /// Interrupts the running job, and drops the others.
  ~CheckThread();

  /// Any thread may call it.
  void post(Job job);

 private:
  void run();

  std::mutex mutex_;
  std::condition_variable news_;
  std::deque<Job> jobs_;
  std::atomic<bool> stops_ = false;
  std::thread thread_{[this] { run(); }};
};

/// Each shard has one.
class BatchChecker {
 public:
  /// A shard decompresses no larger batch, and for no longer in one request.
  static constexpr std::size_t kShardBytesMax = 4u << 20;
  static constexpr std::chrono::milliseconds kShardTimeMax{10};
  /// The CheckThread decompresses no more for one request.
  static constexpr std::size_t kRequestBytesMax = 1u << 30;

  /// What the batches of one request have left of these limits. Both begin at their first use.
  struct Budget {
    std::optional<std::chrono::steady_clock::time_point> shard_deadline{};
    std::shared_ptr<std::size_t> bytes_left{};  // only the CheckThread uses the number
  };
  using Done = std::move_only_function<void(const RecordBatch& batch, const Validation& result)>;

  /// `mailbox` is that of the shard. Close it before the end of the checker.
  BatchChecker(std::shared_ptr<listeners::Mailbox> mailbox, CheckThread& thread)
      : mailbox_(std::move(mailbox)), thread_(thread) {}

  /// Calls `done` on this thread: inside this call, or later with a copy of the batch. The calls
  /// for one group keep their order. The copy of a batch with linked blocks has independent ones.
  template <class Callback>
  void check(GroupId group, const RecordBatch& batch, const RecordRules& rules, Budget& budget,
             Callback done) {
    std::optional<Validation> result = check_here(batch, rules, budget);
    if (result && !queues_.contains(group)) return done(batch, *result);
    const auto copy = enqueue(group, batch, std::move(result), std::move(done));
    if (!copy->result) check_there(group, copy, rules, budget);
  }

 private:
  struct Copy {
    std::string bytes;
    RecordBatch batch;
    std::optional<Validation> result;  // only the shard uses it
  };
  struct Waiting {
    std::shared_ptr<Copy> copy;
    Done done;
  };

  /// Returns nothing if the batch is too much for the shard.
  std::optional<Validation> check_here(const RecordBatch& batch, const RecordRules& rules,
                                       Budget& budget);
  std::shared_ptr<Copy> enqueue(GroupId group, const RecordBatch& batch,
                                std::optional<Validation> result, Done done);
  void check_there(GroupId group, std::shared_ptr<Copy> copy, const RecordRules& rules,
                   Budget& budget);
  void release(GroupId group);

  const std::shared_ptr<listeners::Mailbox> mailbox_;
  CheckThread& thread_;
  Decompressor decompressor_;
  std::unordered_map<GroupId, std::deque<Waiting>> queues_;  // the first of each has no result
};

}  // namespace sluice::kafka
