// The one writer of a log, for a write-ahead log. docs/library/wal.md leads through it.
//
//   auto writer = session.acquire(log, {.owner = "db-7"}).get().value();
//   ... session.replay(log, checkpoint) until its batch is empty ...
//   auto written = writer.append("a record").get().value();
//
// The log always has a prefix of the records that a writer was given, each once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/error.h"
#include "engine/client/future.h"
#include "wire/group_options.h"

namespace sluice::session {
class Binding;
}  // namespace sluice::session

#pragma GCC visibility push(default)
namespace sluice::client {

/// The place of one append in the log.
struct Written {
  Index first{};
  Index last{};             // above `first` only for an atomic append
  Checkpoint checkpoint{};  // names the last record
};

struct AcquireOptions {
  std::string owner{};  // for people: 1 to 255 printable bytes
  /// Others can acquire the log when a node has not heard this session for so long. From 100 ms to
  /// one hour. The session's thread sends the heartbeats.
  std::uint32_t lease_ms = 5000;
  std::optional<std::uint32_t> wait_ms{};  // until the log is free; not set: without a limit
  bool force = false;                      // takes the log at once, also from a living owner
};

/// A handle: copies name the same writer. It keeps its session alive. Any thread may call its
/// functions. Destroying it cancels no append, and the log stays fenced. The last handle releases a
/// log that it has acquired.
class LogWriter {
 public:
  [[nodiscard]] GroupId group() const;
  /// Returns the end of the log at the opening. All records of earlier writers lie before it.
  [[nodiscard]] Index end() const;
  /// Returns a number that is higher than that of each earlier tenure of the log, for fencing in
  /// other systems. A reopening keeps it. 0: the writer is from Session::writer().
  [[nodiscard]] std::uint64_t token() const;

  /// Appends a copy of `record`, and completes when it is on the disks of a majority. Records enter
  /// the log in the order of the calls, so you need not wait for one. It retries through changes of
  /// the leader for SessionOptions::timeout_ms.
  ///
  /// Errors    The first one stops the writer: all later appends fail, also after kOverloaded from
  ///           a full session (see SessionOptions::when_full). Error::unknown says if the record
  ///           may be in the log. To find out, call reopen() and replay the log.
  ///           kFenced: another writer was opened, or the cluster was restored or recovered.
  ///           kShuttingDown: an earlier error has stopped the writer, or the session is closed.
  [[nodiscard]] Future<Outcome<Written>> append(std::span<const std::byte> record) const;
  [[nodiscard]] Future<Outcome<Written>> append(std::string_view record) const {
    return append(std::as_bytes(std::span(record)));
  }

  /// Appends 1 to 2^20 records, all or none. Together they must fit into a batch. Each has an
  /// index. Readers get them as one Entry, which records_of() splits.
  [[nodiscard]] Future<Outcome<Written>> append_atomic(
      std::span<const std::string_view> records) const;
  [[nodiscard]] Future<Outcome<Written>> append_atomic(
      std::initializer_list<std::string_view> records) const {
    return append_atomic(std::span(records.begin(), records.size()));
  }

  /// Returns nothing if a full session refuses the record, and the writer goes on. Call it again
  /// after Session::room(). With WhenFull::kWait it waits, like append(). With `records` above 0,
  /// `data` is an atomic batch of so many records in an encoding of your choice.
  [[nodiscard]] std::optional<Future<Outcome<Written>>> try_append(std::span<const std::byte> data,
                                                                   std::uint32_t records = 0) const;

  /// Succeeds if this was still the log's writer at some moment after the call. A majority confirms
  /// that, without a write. So read your state first, then call this, and then answer.
  ///
  /// Errors    kFenced and kShuttingDown, as for append(). After a time-out of this call the
  ///           writer goes on.
  [[nodiscard]] Future<Outcome<void>> check_owner() const;

  /// Stops this writer, waits for its appends, and returns its successor. Call it within a lease
  /// after a failure, or the session releases the log.
  ///
  /// Errors    kFenced: another writer came between, or this one was released or reopened. After a
  ///           temporary one, call it again.
  [[nodiscard]] Future<Outcome<LogWriter>> reopen() const;
  /// Stops this writer, waits for its appends, and lets the next one acquire the log at once. It
  /// succeeds without an effect if the log has another writer.
  [[nodiscard]] Future<Outcome<void>> release() const;

  /// These are like the calls of Session, but fail with kFenced if the log has another writer. A
  /// writer that a full disk has stopped can still call them.
  [[nodiscard]] Future<Outcome<Index>> trim(Index first) const {
    return trim(Checkpoint{.index = first});
  }
  /// Keeps all that a replay from the checkpoint needs, also in a copy, where its record has
  /// another index. It fails with kConflict if the log does not have that record.
  [[nodiscard]] Future<Outcome<Index>> trim(const Checkpoint& saved) const;
  [[nodiscard]] Future<Outcome<GroupOptions>> set_options(const GroupOptionsChange& change) const;
  [[nodiscard]] Future<Outcome<void>> delete_group() const;

 private:
  friend class Session;
  friend class session::Binding;
  struct State;
  explicit LogWriter(std::shared_ptr<const State> state);
  [[nodiscard]] Future<Outcome<Written>> or_stop(Outcome<Future<Outcome<Written>>> taken) const;
  std::shared_ptr<const State> state_;
};

/// Returns the records of LogWriter::append_atomic() or of Python's append_atomic(), as views of
/// the entry's data. A normal entry is one record.
///
/// Errors    kBadContent: the atomic batch has another encoding.
[[nodiscard]] Outcome<std::vector<std::string_view>> records_of(const Entry& entry);
/// The same for the entries of state machines, subscriptions, compactors and local clients.
template <class OtherEntry>
[[nodiscard]] Outcome<std::vector<std::string_view>> records_of(const OtherEntry& entry) {
  return records_of(Entry{entry.index, Term{}, false, entry.data, entry.records, entry.codec});
}

}  // namespace sluice::client

SLUICE_CHECKED_OUTCOME(sluice::client::LogWriter)
SLUICE_CHECKED_OUTCOME(sluice::client::Written)
#pragma GCC visibility pop
