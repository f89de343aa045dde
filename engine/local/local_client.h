// A client in the process of a node. It appends and reads without a socket and without frames.
//
// A LocalClient has a home thread. All its functions and events run there. A shard is one thread of
// the node, with a part of the groups.
//
//   your own thread    The client can append to all groups. flush() wakes a sleeping shard. poll()
//                      runs the events, and wait() sleeps until there are some.
//   a shard's thread   (LocalOptions::shard) The client can append to the groups of this shard. The
//                      shard's loop runs the events and then flushes. Entries that an event appends
//                      join the next disk write without a switch of threads. The shard waits for
//                      each event, so an event must be short and must not block.
//
// Pace: on a shard's thread, with half of LocalOptions::batches in flight (128 to 512), the entries
// of further groups wait for answers, for three times the usual time of an answer at most. So their
// batches grow. A call of flush() passes them on at once.
//
// Memory: entries are copied into batches, in buffers that exist from the start. An append
// allocates nothing and takes no lock. If no buffer is free, append() returns kOverloaded. Then
// call flush(), wait for some outcomes, and try again.
//
// Outcomes: they are those of the network client (client::AppendOutcome). But this client does not
// look for the leader, does not retry and has no time-outs. If the node does not lead the group,
// the outcome is not_leader, with the probable leader. If the node loses its leadership or stops,
// the outcome is unknown. client::Client (client/client.h) finds the leader and retries.
//
// Order: entries of one group are appended in the order of the calls. A producer is an id that
// numbers its entries, so that a repeated entry is appended only once. Its entries enter the log
// without gaps: if one is refused, those behind it are refused as a gap, until the caller has the
// first outcome. If the node does not know the producer, `expected` is empty. Wait for the earlier
// outcomes, then append again from the first refused entry. A batch has consecutive sequences of
// one producer, so producers that alternate in a group make small batches.
//
// Writers that replace each other (wire/README.md, "Writers"): the new owner of a producer's id
// calls log_end() to find its position, and begin_epoch() to stop the old owner. It then uses
// append_in_epoch() or append_atomic(), also with conditions.
//
// Reading: read() returns committed entries from this node's log, and never waits for new ones. It
// returns none only if none were acknowledged before the call. To wait for many groups, set
// LocalOptions::watch_groups, and read when on_group() shows a new end.
//
// In an event loop: call poll(), flush() and arm() before the loop sleeps. The client then wakes
// the loop by LocalOptions::waker, or by descriptor().
//
// Exceptions: on your own thread an event may throw. The exception leaves poll() or close(). Each
// outcome is reported once; the next call reports the remaining ones. On a shard's thread an event
// must not throw: an exception there ends the process.
//
// Lifetime: destroy the events after the client. Each accepted call gets one outcome, at the latest
// in close() or when the node stops. The destructor drops the outstanding outcomes. The client may
// outlive its Engine: the node has stopped then. In a child process (fork) the client does nothing,
// and can be destroyed.
//
// Each function lists its units, errors, thread and lifetime, in this order. A missing line means
// that there is nothing to say.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "engine/client/outcome.h"
#include "engine/local/group_view.h"
#include "wire/ids.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice {

namespace io {
class Waker;
}

class LocalClient;

/// Receives the outcomes on the home thread, each with the tag of its call.
class LocalEvents {
 public:
  virtual ~LocalEvents() = default;
  /// Reports an outcome of append(), append_in_epoch(), append_atomic() or begin_epoch().
  virtual void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) = 0;
  virtual void on_log_end(std::uint64_t, const client::LogEndOutcome&) {}
  /// Runs on a shard's thread only: after the client was created, after outcomes were reported, and
  /// after call() or turn_at(). Append here and in the other events. The first call can come before
  /// Engine::local_client() returns.
  virtual void on_turn(LocalClient&) {}
  virtual void on_read(std::uint64_t, LocalReadOutcome&&) {}
  /// With LocalOptions::watch_groups: reports each group at first, and again after its changes.
  /// Changes can come as one event, and the last is never lost. New indexes of a group that another
  /// node leads wait for the next poll(), except for 5 seconds after its log_end() `at_any_node`.
  virtual void on_group(const GroupView&) {}
};

struct LocalOptions {
  /// The shard whose thread is the home thread. Not set: your own thread.
  std::optional<ShardId> shard{};
  /// Size of a batch's buffer: 4 KiB to Config::batch_bytes_max, a multiple of 8. An entry must fit
  /// into one buffer. 0: 64 KiB, or Config::batch_bytes_max if that is less; and a larger entry, up
  /// to Config::batch_bytes_max, gets a buffer from the heap. These hold about 16 MiB for each
  /// shard.
  std::uint32_t batch_bytes = 0;
  /// Number of buffers for each shard: 1 to 65,536, at most 4 GiB together. Each group with new
  /// entries needs one, and so does each append_atomic(), begin_epoch() and log_end(). A buffer
  /// that was never used costs only address space.
  std::uint32_t batches = 256;
  /// Compresses each batch on the home thread, as client::Options::compression does.
  Codec compression = Codec::kNone;
  /// The client gets LocalEvents::on_group(), and answers view().
  bool watch_groups = false;
  /// For a home thread that runs an Io: arm() wakes by it, and wait() cannot be used. It must
  /// outlive the client.
  io::Waker* waker = nullptr;
};

struct LocalAppend {
  GroupId group{};
  ProducerId producer{};  // kNoProducer: none
  Sequence sequence{};    // with a producer: 1 to 2^64 - 2; without one it is ignored
};

/// An entry of a producer with epochs.
struct LocalEpochAppend {
  GroupId group{};
  ProducerId producer{};          // 1 to kProducerIdMax
  ProducerEpoch epoch{};          // the outcome of its begin_epoch() was ok
  Sequence sequence{};            // from 0; for an atomic batch, of its first record
  client::Condition condition{};  // kNone: no condition
  /// For append_atomic(): the outcome has `data_before`. The first such batch makes the log
  /// counted: all nodes then keep the same numbers through trims, and backups keep them too.
  bool counted = false;
  /// For append_atomic(): the batch is appended only while this node leads the group in this term.
  /// Otherwise the outcome is not_leader, also for a batch that the log has. 0: in any term.
  Term term{};
  /// For append_atomic() without a producer, and with at most 256 bytes: on a full disk the batch
  /// may use the reserve. It is for entries that lead out, such as the end of a transaction.
  bool may_use_reserve = false;
};

/// Gives a producer's id to a new owner. After this, entries of older epochs are refused.
struct LocalEpoch {
  GroupId group{};
  ProducerId producer{};  // 1 to kProducerIdMax
  ProducerEpoch epoch{};  // higher than the newest epoch of this id
  Sequence first{};       // sequence of the first entry in this epoch
  /// The group remembers the epoch until a later one begins without this flag (see
  /// client::EpochOptions).
  bool fence = false;
};

struct LocalLogEnd {
  GroupId group{};
  ProducerId producer{};     // the answer includes the position of this producer; kNoProducer: none
  bool with_epochs = false;  // true if the producer has epochs
  /// For programs that answer reads from their own copy of the log. The node need not be the
  /// leader. Only LogEndOutcome::commit_index and the counts are set: this node has all entries up
  /// to it, and they include every entry that was acknowledged before the call. `producer` is
  /// ignored.
  bool at_any_node = false;
  std::uint64_t find_count = 0;  // asks for client::Counts::found_index
  Index find_index{};            // asks for client::Counts::found_count
  /// Not 0: the leader does not ask a majority. It answers when so many voters have every entry
  /// that was committed at the call, or else with kTimeout. Not with `at_any_node`.
  std::uint32_t copies = 0;
};

/// Call all functions on the home thread, except where "Thread" says otherwise.
///
/// A class of yours can derive from LocalClient, for example for tests. It needs only the functions
/// that are pure here. The others refuse everything as kVersionInactive.
class LocalClient {
 public:
  virtual ~LocalClient() = default;

  /// Appends one entry. Copies `data`.
  ///
  /// Units     `data`: bytes. With the header of a batch it must fit in a buffer (LocalOptions).
  /// Errors    kOk: the outcome comes to LocalEvents::on_append(), never inside this call.
  ///           With any other code the entry is not accepted and has no outcome:
  ///           kOverloaded      no buffer is free: call flush(), wait for outcomes, try again
  ///           kTooLarge        the entry does not fit in a buffer
  ///           kUnknownGroup    the group does not exist
  ///           kInvalidRequest  the producer has no valid sequence, or the group belongs to another
  ///                            shard than the home thread
  ///           kShuttingDown    the node has stopped, or close() was called
  /// Lifetime  `data` can be released on return.
  [[nodiscard]] virtual Errc append(std::uint64_t tag, const LocalAppend& where,
                                    std::span<const std::byte> data) = 0;

  /// Appends one entry of a producer with epochs. Entries with consecutive sequences share a batch
  /// if none has a condition. They also do if all have one, which is kLastIsMine from the second
  /// entry on.
  ///
  /// Units     As for append().
  /// Errors    As for append(). kInvalidRequest also means: producer, epoch or sequence are missing
  ///           or out of range. The outcome can also be refused with one of these codes:
  ///           kFenced           a newer epoch began; `expected` is its number
  ///           kUnknownProducer  the epoch did not begin, or it is forgotten
  ///           kConflict         the condition is false; the data ends at `index`, in `term`
  ///           An entry that is already in the log is ok, whatever its condition says.
  /// Lifetime  `data` can be released on return.
  [[nodiscard]] virtual Errc append_in_epoch(std::uint64_t tag, const LocalEpochAppend& where,
                                             std::span<const std::byte> data) {
    (void)tag, (void)where, (void)data;
    return Errc::kVersionInactive;
  }

  /// Appends several records as one batch: all of them, or none. They are read together. The
  /// caller chooses the encoding of `payload`, which must not be empty. The one outcome has the
  /// index of the first record. With only `group` in `where`, the batch has no producer: the log
  /// does not recognize it if it is appended again.
  ///
  /// Units     `records`: 1 to 2^20. Each record has its own index and sequence.
  /// Errors    As for append_in_epoch(). The outcome can also be refused with this code:
  ///           kPartlyKnown  the log has some of the sequences, but not all
  /// Lifetime  `payload` can be released on return.
  [[nodiscard]] virtual Errc append_atomic(std::uint64_t tag, const LocalEpochAppend& where,
                                           std::span<const std::byte> payload,
                                           std::uint32_t records, Codec codec = Codec::kNone) {
    (void)tag, (void)where, (void)payload, (void)records, (void)codec;
    return Errc::kVersionInactive;
  }

  /// Begins an epoch of a producer. The outcome comes to LocalEvents::on_append().
  ///
  /// Errors    As for append_in_epoch(). The outcome means:
  ///           ok       append in this epoch
  ///           unknown  begin the next epoch, because another owner may have begun this one
  ///           refused  kFenced: `expected` is the newest epoch. kTooManyFences: begin an epoch
  ///                    without `fence` for some other producers
  ///           An idempotent producer (wire/idempotent.h) can also be refused with these codes:
  ///           kUnknownProducer  it resumes, and the group may have forgotten it within a day
  ///           kSequenceGap      it resumes, but the group knows an older epoch of it
  [[nodiscard]] virtual Errc begin_epoch(std::uint64_t tag, const LocalEpoch& epoch) {
    (void)tag, (void)epoch;
    return Errc::kVersionInactive;
  }

  /// Asks for the end of a log, and for the position of a producer. The end includes every entry
  /// that any node acknowledged before this call, and every entry that this node held then. The
  /// outcome comes to LocalEvents::on_log_end(), never inside this call.
  ///
  /// Errors    As for append(). LogEndOutcome::code can be:
  ///           kNotLeader        the node does not lead the group, or lost its leadership.
  ///                             Never with `at_any_node`
  ///           kOverloaded       too many questions wait: try again later
  ///           kTimeout          no majority answered for five seconds
  ///           kShuttingDown     the client or the node ended first
  [[nodiscard]] virtual Errc log_end(std::uint64_t tag, const LocalLogEnd& question) {
    (void)tag, (void)question;
    return Errc::kVersionInactive;
  }

  /// Passes the gathered entries and questions to the shards. Without flush(), only full batches
  /// are passed on.
  virtual void flush() = 0;

  /// Reports the outcomes that have arrived, and returns their number. Outcomes that arrive
  /// meanwhile can wait for the next call.
  ///
  /// Errors    Throws the exceptions of the events.
  /// Thread    Your own home thread, not inside an event. Not for a home on a shard's thread.
  virtual std::size_t poll() = 0;

  /// Sleeps until poll() may have outcomes to report, or until the time-out.
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Thread    Your own home thread. Not for a home on a shard's thread.
  virtual void wait(std::uint32_t timeout_ms) = 0;

  /// Makes the shard run LocalEvents::on_turn() soon.
  ///
  /// Thread    Any, until close(). Only for a home on a shard's thread.
  virtual void call() = 0;

  /// Makes the shard run LocalEvents::on_turn() at this time. The earliest requested time counts.
  ///
  /// Units     `deadline_ns`: nanoseconds of CLOCK_MONOTONIC.
  /// Thread    Inside an event. Only for a home on a shard's thread.
  virtual void turn_at(std::uint64_t deadline_ns) = 0;

  /// Returns the number of calls without an outcome.
  [[nodiscard]] virtual std::size_t pending() const = 0;

  /// Ends the client. All remaining outcomes are reported before it returns: unknown, if the entry
  /// was passed to a shard and may be in the log; refused otherwise. Questions get kShuttingDown.
  ///
  /// Errors    Throws the exceptions of the events. Then call it again for the remaining outcomes.
  /// Thread    Your own home thread. If a shard's thread is the home: any other thread, while the
  ///           events run on the shard's thread. Never inside an event, and never with a lock that
  ///           the events need. The same is true for the destructor.
  virtual void close() = 0;

  /// Returns the rule that the latest call with kInvalidRequest broke. It is text for people.
  [[nodiscard]] virtual std::string_view why_invalid() const { return {}; }

  /// Reads committed entries of this node's log, from memory or from disk. The node need not be the
  /// leader. The outcome comes to LocalEvents::on_read(), never inside this call. Reads can
  /// overtake each other. Each needs a buffer (LocalOptions::batches) until its outcome.
  ///
  /// Errors    As for append(), and in LocalReadOutcome::code.
  [[nodiscard]] virtual Errc read(std::uint64_t tag, const LocalRead& what) {
    (void)tag, (void)what;
    return Errc::kVersionInactive;
  }

  /// Returns the group as LocalEvents::on_group() reported it last. nullptr: it was not reported.
  ///
  /// Lifetime  Valid until the next events run.
  [[nodiscard]] virtual const GroupView* view(GroupId) const { return nullptr; }

  /// Asks for one wake-up when poll() has something to report, which may be at once.
  ///
  /// Thread    Your own home thread. Not for a home on a shard's thread.
  virtual void arm() {}

  /// Returns a file descriptor for poll(2) or epoll. A wake-up makes it readable until the next
  /// arm(). -1: the client has LocalOptions::waker, or its home is a shard's thread.
  ///
  /// Lifetime  The client owns it.
  [[nodiscard]] virtual int descriptor() const { return -1; }
};

}  // namespace sluice
#pragma GCC visibility pop
