// Connects a client in this process with one shard. Whole batches go to the shard through one queue
// and return with their results through another. Each queue has one writer and one reader; nothing
// is shared per entry, and no lock is taken.
//
// A LocalBatch belongs to the client until the client pushes it into `submitted`, then to the shard
// until the shard pushes it into `answered`. A port has as many batches as its queues have room.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "engine/serving/client_ref.h"
#include "engine/serving/group_watch.h"
#include "engine/serving/log_end_question.h"
#include "engine/serving/spsc_ring.h"
#include "wire/messages_generated.h"

namespace sluice::serving {

/// A question takes the place of a batch in the queues.
struct LocalQuestion {
  LogEndQuestion log_end{};
  /// The shard's, until the question returns. Stays as it is if the port closes first.
  LogEnd answer{.code = Errc::kShuttingDown};
  /// If set, this is asked instead of `log_end`, and `entries` is the answer.
  std::optional<LocalRead> read{};
  LocalReadOutcome entries{};
};

struct LocalBatch {
  /// As BatchBuilder::finish() leaves it. The shard copies it before there is a result.
  std::span<std::byte> bytes;
  /// The batch lands only if the log ends as this says. nullptr: wherever it ends. Valid until the
  /// batch returns.
  const wire::AppendCondition* condition = nullptr;
  /// Not nullptr: this is asked, and nothing is appended. `bytes` and `results` are not used. Valid
  /// until it returns.
  LocalQuestion* question = nullptr;
  /// True if the client began this batch before it had the results of an earlier one of the same
  /// producer and group. The shard must not take it for the producer's first.
  bool follows = false;
  /// True for an atomic batch of a counted log: the shard sets `data_before`.
  bool counted = false;
  Term term{};  // the batch lands only in this term; 0: in any

  /// The outcomes of the entries, by offset and count. Each entry is named once.
  std::vector<wire::AppendResult> results;

  /// The shard's: entries without a result, 1 for a question. 0: the batch is not in the shard's
  /// hands.
  std::uint32_t unanswered = 0;
  /// Of a result that is ok: the number of data entries before its index. Empty: it is trimmed.
  std::optional<std::uint64_t> data_before{};
};

class LocalPort {
 public:
  /// For the client. Called on the shard's thread, from within its loop.
  class Events {
   public:
    virtual ~Events() = default;
    /// Batches returned, or the client asked for it, or the port was attached or closed just now.
    virtual void on_turn() = 0;
    /// The shard will not touch the port again. The last call.
    virtual void on_closed(LocalPort& port) = 0;
  };

  /// `batches` and `events` outlive the port, and the port lives until on_closed().
  LocalPort(std::span<LocalBatch> batches, Events& events)
      : submitted(batches.size()), answered(batches.size()), batches_(batches), events_(events) {}

  SpscRing<LocalBatch*> submitted;  // client to shard
  SpscRing<LocalBatch*> answered;   // shard to client
  /// The client wants on_turn(). It rings the shard's mailbox after it has set this.
  std::atomic<bool> called{false};
  /// A client on the shard's own thread wants on_turn() at this time of Io::now_ns(). 0: it does
  /// not.
  std::uint64_t turn_at_ns = 0;
  /// Likewise, but for the client's own work: a turn for it does not use up `turn_at_ns`.
  std::uint64_t flush_at_ns = 0;
  /// The time of the current on_turn(), for a client on the shard's own thread.
  std::uint64_t now_ns = 0;
  /// The shard has answered every batch that it took, and takes no more.
  std::atomic<bool> closed{false};

  /// Set before the port is attached: the shard puts the changes of its groups into `views`.
  bool watches = false;
  ViewBox views;
  /// The shard sets these after it has put views in: any, and some that the client wakes for.
  std::atomic<bool> has_views{false}, has_urgent_views{false};

 private:
  friend class LocalClients;
  std::span<LocalBatch> batches_;
  Events& events_;
  // Used by the shard alone.
  ClientRef ref_;
  bool turn_due_ = false;
  LocalBatch* waiting_ = nullptr;       // was taken from the queue and found no room in the log
  bool stalled_ = false;                // it is not tried again before resume()
  std::vector<LocalBatch*> confirmed_;  // reads that a majority has told the end of the log
};

}  // namespace sluice::serving
