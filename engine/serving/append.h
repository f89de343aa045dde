// Appends of clients, over a socket or in this process.
//
// A leader's path of one append: the batch's checksums are verified, a retry is recognised, the
// batch gets its place in the group's log (Groups::propose()), and its waiter is answered when the
// entries are committed.
//
// "Unknown" is said, never "refused", when entries left this node's log uncommitted: another node
// may hold them still, win an election and commit them (S48).
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/group/groups.h"
#include "engine/group/owner_rules.h"
#include "engine/serving/client_session.h"
#include "engine/serving/crowd.h"
#include "engine/serving/in_sync.h"
#include "engine/serving/leases.h"
#include "engine/serving/request_events.h"
#include "engine/serving/waiting.h"
#include "wire/frame.h"

namespace sluice::serving {

class AppendRequests {
 public:
  struct Options {
    ClusterId cluster;
    std::uint32_t batch_bytes_max = 0;
    std::shared_ptr<Leases> leases = std::make_shared<Leases>();
  };

  AppendRequests(io::Io& io, Options options, group::Groups& groups, WaitingClients& waiting,
                 storage::StageTimes& stages, RequestEvents& events)
      : io_(io),
        options_(std::move(options)),
        groups_(groups),
        waiting_(waiting),
        stages_(stages),
        events_(events) {}

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);

  /// What an append is to be judged by, besides its batch.
  struct Terms {
    bool follows = false;                              // see LocalBatch
    bool counted = false;                              // likewise
    const wire::AppendCondition* condition = nullptr;  // nullptr: none
    Term term{};                                       // see LocalBatch
    group::Sender sender = group::Sender::kLocal;
  };

  /// Takes one batch that is valid: parsed, or built in this process. It is sealed in place.
  ///
  /// A batch of a client in this process is not verified again. Its bytes were hashed as they were
  /// copied from the caller, and have not left this process's memory since. Damage from then on is
  /// found where the batch is read: followers refuse it, so it is not acknowledged, and no reader
  /// is served it.
  ///
  /// Returns  kYes: there will be a result for each part of the batch, perhaps from within this
  ///          call. kLater: there is no room, and nothing was done.
  [[nodiscard]] net::Connection::Taken append(const ClientRef& from, std::uint64_t request_id,
                                              std::span<std::byte> batch_bytes, const Terms& terms);

  /// Returns why a leader cannot append this epoch of the writer now, which it has built for the
  /// client. It may append the demand of `always`.
  [[nodiscard]] Errc problem_of_opening(const ClientSession& from, group::Group& group,
                                        BatchView epoch);

  /// Makes a log counted, if this node leads it and can append its count mark now.
  void begin_count(GroupId id);

  /// True if parts of a batch that was taken are not in this group's log yet.
  [[nodiscard]] bool has_parts_for(GroupId group) const { return cut_ && cut_->group == group; }
  /// There may be room again. Call it before requests that had to wait are repeated.
  void resume();
  /// The group's commit index rose.
  void on_committed(group::Group& group);
  void on_copies(group::Group& group) { in_sync_.on_copies(group); }
  void tick() { in_sync_.tick(io_.now_ns()); }
  /// This node led the group and does so no more.
  void on_stepped_down(group::Group& group);
  /// The entries from `from` on left the group's log.
  void on_truncated(group::Group& group, Index from);

  /// Sends the results that gathered, if the socket takes them.
  void flush(ClientSession& to);
  /// From now on appends are refused.
  void stop() {
    stopping_ = true;
    resume();
  }
  /// When a client was last told that another node leads.
  [[nodiscard]] std::uint64_t redirected_ns() const { return redirected_ns_; }

 private:
  using Taken = net::Connection::Taken;

  /// A batch that enters the log in parts. Other appends to its group wait, which keeps the order.
  struct Cut {
    ClientRef from;
    std::uint64_t request_id = 0;
    GroupId group;
    Term term;
    std::uint32_t offset = 0;          // of its first entry in the request
    std::uint32_t done = 0;            // entries that are in the log, or were refused
    std::vector<std::uint64_t> words;  // the plain batch
  };

  // append.cc: from a batch to its place in the log
  [[nodiscard]] static bool verify(const wire::ClientAppend& request,
                                   std::span<const std::byte> batches);
  [[nodiscard]] Errc problem_of(const ClientSession& from, const wire::AppendItem& item,
                                BatchView batch) const;
  [[nodiscard]] bool needs_admin(GroupId id, BatchView batch) const;
  [[nodiscard]] bool owner_refuses(const group::Group& group, BatchView batch,
                                   const Terms& terms) const;
  Taken append_new(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                   std::uint32_t offset, std::span<std::byte> batch_bytes,
                   std::uint64_t stamp_ns = 0);
  void await_commit(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                    std::uint32_t offset, BatchView sealed);
  [[nodiscard]] static NodeId node_to_name(const group::Group& group, Errc refusal);
  Taken append_numbered(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                        std::span<std::byte> batch_bytes, const Terms& terms);
  Taken begin_epoch(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                    std::span<std::byte> batch_bytes, const Terms& terms);
  [[nodiscard]] Errc problem_of_idempotent(const group::Group& group, BatchView epoch) const;
  Taken append_first_counted(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                             std::span<std::byte> batch_bytes, const Terms& terms);
  [[nodiscard]] bool refuse_numbered(const ClientRef& from, std::uint64_t request_id,
                                     BatchView batch, const group::ProducerTable::Check& check);
  [[nodiscard]] static bool holds(group::Group& group, BatchView batch, std::uint32_t known,
                                  const wire::AppendCondition& condition);
  void refuse_conflict(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                       std::uint32_t offset, std::uint32_t count);
  Taken append_rest(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                    BatchView batch, std::uint32_t known);
  void answer_known(const ClientRef& from, group::Group& group, std::uint64_t request_id);

  // append_compressed.cc
  [[nodiscard]] Errc problem_of_compressed(BatchView batch);

  // append_copy.cc
  Taken append_copy(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                    std::span<std::byte> batch_bytes);

  // append_reserved.cc
  Taken begin_reserved_epoch(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                             std::span<std::byte> batch_bytes, const Terms& terms);
  /// True if the options of the log exclude this batch.
  [[nodiscard]] static bool is_shut_out(const group::Group& group, BatchView batch) {
    if (batch.version() > 1 && is_reserved(batch.producer()))
      return batch.producer() == kOptionsProducer && batch.kind() != BatchKind::kEpoch;
    return group.producers.options().writer_only && batch.kind() != BatchKind::kNoop;
  }

  // append_parts.cc
  [[nodiscard]] static bool may_be_cut(BatchView batch);
  Taken append_in_parts(const ClientRef& from, group::Group& group, std::uint64_t request_id,
                        std::uint32_t offset, BatchView batch);
  void refuse_rest(Errc code, NodeId leader);

  // append_results.cc: from a place in the log to the client's answer
  void refuse(const ClientRef& from, std::uint64_t request_id, std::uint32_t offset,
              std::uint32_t count, Errc code, NodeId leader = kNoNode, std::uint64_t expected = 0);
  void answer(const AppendWaiter& waiter, Errc code, NodeId leader);
  /// The entries of `result` are committed, and lie at or below `last`.
  void acknowledge(group::Group& group, const ClientRef& to, const wire::AppendResult& result,
                   Index last) {
    if (InSync::applies(group, to)) [[unlikely]]
      return in_sync_.hold(group, to, result, last, io_.now_ns());
    reply(to, result);
  }
  void reply(const ClientRef& to, const wire::AppendResult& result);

  io::Io& io_;
  Options options_;
  group::Groups& groups_;
  WaitingClients& waiting_;
  storage::StageTimes& stages_;
  RequestEvents& events_;
  bool stopping_ = false;
  Crowd crowd_;
  InSync in_sync_{
      [this](const ClientRef& to, const wire::AppendResult& result) { reply(to, result); }};
  std::optional<Cut> cut_;  // one at a time, which bounds the memory
  std::uint64_t redirected_ns_ = 0;
  std::vector<group::ProducerTable::Known> known_;  // of the retry at hand
  std::vector<std::uint64_t> scratch_;              // aligned to 8: the rest of another batch
  codec::Decompressor decompressor_;
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
