// A lane: the entries of one (producer, group), or of one group without a producer, in the order of
// their append() calls. It keeps that order and decides the outcome of each entry: nothing else
// changes the state of an entry. AppendSender sends its batches.
//
// Invariants:
// 1. The batches are in order: first those that are held or in flight, then the unsent ones, from
//    next_unsent() on.
// 2. All batches in flight are on one connection, which handles them in order.
// 3. Once a batch has to be sent again, the lane drains: no batch leaves until all in flight were
//    answered, lost, or not waited for any longer. Then the lane rewinds: all its batches are
//    unsent again, in order. So no later entry is sent before an earlier one that is still to be
//    sent. Without a producer, batches that are not waited for are left behind: they move to a lane
//    of their own, which sends nothing.
// 4. With a producer without epochs, one batch is in flight at a time until the node has
//    acknowledged an entry. A leader that does not know the producer accepts any first sequence.
//    After it refused the first batch, it would accept the second one.
// 5. If a sequence was refused for good, the lane refuses the later ones itself, for the same
//    reason. This gap ends when the caller has the outcome of the refused entry. Then the caller
//    can append any sequence.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "engine/client/append_batch.h"
#include "engine/client/connection.h"
#include "engine/client/intrusive_list.h"
#include "engine/client/lane_phase.h"
#include "engine/client/outbox.h"
#include "engine/client/router.h"
#include "engine/client/send_pace.h"

namespace sluice::client {

struct LaneKey {
  GroupId group;
  ProducerId producer;
  NodeId node;  // kNoNode: the leader
  ProducerEpoch epoch;
  constexpr bool operator==(const LaneKey&) const = default;
};

struct LaneKeyHash {
  std::size_t operator()(const LaneKey& key) const noexcept {
    std::uint64_t h =
        (key.producer.value() ^ std::uint64_t{key.epoch.value()} << 48) * 0x9E3779B97F4A7C15u;
    h ^= (std::uint64_t{key.node.value()} << 32 | key.group.value()) + (h >> 29);
    h *= 0xBF58476D1CE4E5B9u;
    return static_cast<std::size_t>(h ^ (h >> 32));
  }
};

class Lane {
 public:
  using Batches = IntrusiveList<AppendBatch, &AppendBatch::link>;
  using Phase = LanePhase::Value;

  /// The meaning of an answer, or of a missing answer, for an entry.
  enum class Verdict : std::uint8_t {
    kDone,          // in the log, at the index that was named
    kFinal,         // not in the log, and not to be sent again
    kFinalUnknown,  // perhaps in the log, and not to be sent again
    kAgain,         // not in the log; to be sent again
    kAgainUnknown,  // perhaps in the log; to be sent again, which is safe with a producer
  };

  /// `group_route`, `pool` and `outbox` outlive the lane.
  Lane(const LaneKey& lane_key, GroupRoute& group_route, BatchPool& pool, Outbox& outbox);

  [[nodiscard]] bool has_producer() const { return key.producer != kNoProducer; }
  [[nodiscard]] bool has_epoch() const { return key.epoch != kNoEpoch; }
  /// The caller named a node: no other one will do.
  [[nodiscard]] bool directed() const { return key.node != kNoNode; }
  [[nodiscard]] bool placed() const { return place.list != nullptr; }

  // --- notes of AppendQueue and AppendSender ---

  const LaneKey key;
  GroupRoute& group;
  Link<Lane> place;                  // fresh, waiting for a route, or queued at a connection
  Link<Lane> active;                 // while it has batches
  Connection* connection = nullptr;  // of what is in flight, or where it is queued
  const PortLoad* port = nullptr;    // where its batches went last
  std::uint64_t used_ns = 0;         // when something was appended last
  std::uint64_t queued_ns = 0;       // at its connection
  std::uint64_t retry_at_ns = 0;
  std::uint32_t redirects = 0;  // in a row
  bool awaits_floor = false;    // Router::admits() has refused the node that it chose last
  std::size_t size_hint_bytes = 0;
  SendPace pace;

  // --- batches and their order (lane.cc) ---

  [[nodiscard]] Phase phase() const { return phase_.value(); }
  [[nodiscard]] const Batches& batches() const { return batches_; }
  [[nodiscard]] AppendBatch* next_unsent() const { return next_unsent_; }
  [[nodiscard]] std::uint32_t inflight_batches() const { return inflight_batches_; }
  [[nodiscard]] std::uint64_t load_bytes() const { return load_bytes_; }  // of all batches

  /// Opens an unsent batch in front of `before`; nullptr is the end.
  [[nodiscard]] AppendBatch& open_batch(const Router& router, Sequence first, AppendBatch* before,
                                        std::size_t hint_bytes, std::uint64_t now_ns);
  /// Adds an entry to an unsent batch. False: no room.
  [[nodiscard]] bool add(AppendBatch& batch, std::span<const std::byte> data,
                         const PendingEntry& entry) {
    const std::uint64_t before_bytes = batch.load_bytes;
    if (!pool_.add(batch, data, entry)) return false;
    load_bytes_ += batch.load_bytes - before_bytes;
    return true;
  }
  /// Makes an empty batch an atomic one. Precondition: it was opened for so many bytes.
  void set_atomic(AppendBatch& batch, std::span<const std::byte> payload, std::uint32_t records,
                  Codec codec, const PendingEntry& entry) {
    pool_.set_atomic(batch, payload, records, codec, entry);
    load_bytes_ += batch.load_bytes;
  }
  /// Finishes the bytes of an unsent batch.
  void seal(AppendBatch& batch, ClusterId cluster) {
    pool_.seal(batch, cluster, group.compression);
  }
  /// Ends a batch. Precondition: AppendSender counts it as sent no longer.
  void drop(AppendBatch& batch);

  [[nodiscard]] BatchSplit::Surroundings split_place(std::size_t batch_bytes_max) const {
    const std::uint32_t inflight = port ? port->inflight_batches : 0;
    return {.batch_bytes_max = batch_bytes_max, .others = inflight - inflight_batches_};
  }
  /// True if next_unsent() may leave now. Precondition: there is one.
  [[nodiscard]] bool may_send(std::size_t batch_bytes_max, std::uint64_t now_ns) const;
  /// next_unsent() is in flight from now on. `over` is `connection`, and `load` belongs to it.
  void launch(const Connection& over, const PortLoad& load, std::uint64_t now_ns);
  /// The transmission of a batch is over, and entries of it are to be sent again.
  void hold(AppendBatch& batch);

  /// Sends nothing until nothing is in flight.
  void drain(std::uint64_t now_ns);
  /// True if it drains and has waited for the answers in flight for `limit_ns`.
  [[nodiscard]] bool drains_too_long(std::uint64_t limit_ns, std::uint64_t now_ns) const;
  /// Ends the drain: everything that is left is unsent again, in order. Precondition: the lane is
  /// in no queue.
  void rewind();
  /// Its last batch has ended.
  void rest();
  /// Moves the batches in flight to a lane of their own. Without a producer none of them is sent
  /// again, so what follows them need not wait.
  [[nodiscard]] std::unique_ptr<Lane> leave_behind();

  // --- outcomes of entries ---

  /// Entries whose outcome the caller still waits for.
  [[nodiscard]] std::uint64_t unreported() const { return unreported_; }
  /// The caller appended an entry.
  void expect_outcome() {
    ++unreported_;
    outbox_.expect();
  }
  /// True if the caller appends `sequence` behind a gap that it does not know of yet.
  [[nodiscard]] bool is_behind_gap(Sequence sequence) {
    return gap_.sequence != Sequence{} && is_behind_known_gap(sequence);
  }
  /// Refuses an entry that the lane did not take. Those behind it find a gap.
  void refuse_new(std::uint64_t tag, Sequence sequence, Errc code);

  /// The node answered about `count` entries from `first` on. `answer` is that for the first of
  /// them; in the log the others follow it. Returns what the answer means.
  Verdict take_answer(AppendBatch& batch, std::size_t first, std::size_t count,
                      AppendOutcome answer);
  /// These entries are in the log. `answer` is that for the first of them, perhaps to an earlier
  /// transmission.
  void take_landed(AppendBatch& batch, std::size_t first, std::size_t count, AppendOutcome answer);
  /// No answer to the batch will come: its connection is lost.
  void take_loss(AppendBatch& batch);
  /// The node stops, and has not taken the entries that it did not answer.
  void take_dismissal(AppendBatch& batch);
  /// The batch is not waited for any longer. Only a positive answer still counts.
  void take_silence(AppendBatch& batch);

  /// Reports the entries that have timed out; adds the connection to `suspects` if it seems dead.
  /// False: there were none.
  [[nodiscard]] bool expire(std::uint64_t now_ns, std::vector<Connection*>& suspects);
  /// Ends an entry that is in no log.
  void refuse(AppendBatch& batch, PendingEntry& entry, AppendOutcome outcome);
  void refuse_unsent(Errc code);
  /// `sequence` is refused and will never be sent: refuses what follows it.
  void forgo(Sequence sequence);
  /// The client closes: reports everything.
  void report_all();

 private:
  /// The first sequence that is missing.
  struct Gap {
    Sequence sequence{};         // 0: none
    std::uint64_t known_at = 0;  // the caller knows once Outbox::handed_out() has reached this
  };

  void remove(AppendBatch& batch);
  [[nodiscard]] bool is_behind_known_gap(Sequence sequence);
  void note_gap(Sequence missing);
  [[nodiscard]] Verdict judge(const AppendBatch& batch, std::size_t entry,
                              const AppendOutcome& answer) const;
  [[nodiscard]] bool fills_gap(const AppendBatch& batch, std::size_t entry,
                               Sequence expected) const;
  void settle(AppendBatch& batch, PendingEntry& entry, Verdict verdict,
              const AppendOutcome& outcome);
  void report(AppendBatch& batch, PendingEntry& entry, const AppendOutcome& outcome);
  [[nodiscard]] std::uint64_t moving_ns(const AppendBatch& batch) const;
  void suspect(std::uint64_t now_ns, std::uint32_t timeout_ms,
               std::vector<Connection*>& suspects) const;
  void expire_unknown(AppendBatch& batch, PendingEntry& entry);
  void expire_refused(AppendBatch& batch, PendingEntry& entry);

  BatchPool& pool_;
  Outbox& outbox_;
  Batches batches_;
  AppendBatch* next_unsent_ = nullptr;
  std::uint64_t load_bytes_ = 0;
  std::uint64_t unreported_ = 0;
  std::uint64_t draining_since_ns_ = 0;
  std::uint32_t inflight_batches_ = 0;
  LanePhase phase_;
  Gap gap_;
};

}  // namespace sluice::client
