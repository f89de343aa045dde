// The one writer of a log, for a write-ahead log. docs/library/wal.md leads through it.
//
//   auto writer = session.writer(log).get().value();     // earlier writers are fenced now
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

#pragma GCC visibility push(default)
namespace sluice::client {

/// The place of one append in the log.
struct Written {
  Index first{};
  Index last{};             // above `first` only for an atomic append
  Checkpoint checkpoint{};  // names the last record
};

/// A handle: copies name the same writer. It keeps its session alive. Any thread may call its
/// functions. Destroying it cancels no append, and the log stays fenced.
class LogWriter {
 public:
  [[nodiscard]] GroupId group() const;
  /// Returns the end of the log at the opening. All records of earlier writers lie before it.
  [[nodiscard]] Index end() const;

  /// Appends a copy of `record`, and completes when it is on the disks of a majority. Records enter
  /// the log in the order of the calls, so you need not wait for one. It retries through changes of
  /// the leader for SessionOptions::timeout_ms.
  ///
  /// Errors    The first one stops the writer: all later appends fail, also after kOverloaded from
  ///           a full session (see SessionOptions::when_full). Error::unknown says if the record
  ///           may be in the log. To find out, open a new writer and replay the log.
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

 private:
  friend class Session;
  struct State;
  explicit LogWriter(std::shared_ptr<const State> state);
  [[nodiscard]] Outcome<Future<Outcome<Written>>> submit(std::string data,
                                                         std::uint32_t records) const;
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
