// Follows a log for as long as a consumer lives.
//
// A node that is cut off from the others answers reads, and never has news. So after each wait
// without entries a majority confirms the end of the log, or another node takes over.
//
// A log can also lose its end and grow again between two answers. That takes an election and a
// restart. So after a new term, a new connection or a pause, the tail checks that the log still has
// its last entry.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "engine/client/cursor.h"
#include "engine/session/data_path.h"
#include "engine/session/history.h"

namespace sluice::session {

/// Puts the failure of a cursor into words.
[[nodiscard]] std::unexpected<Error> failure_of(const client::Cursor& cursor, GroupId group,
                                                const Cluster& cluster);

/// Says that an answer has come, so its receiver needs a step. It only notes that.
using Wake = std::function<void()>;

class LogTail {
 public:
  using Entries = Outcome<std::span<const client::Entry>>;
  using Receiver = std::function<void(const Entries&)>;

  /// `receiver` gets each answer, also an empty one. It may call seek(). After kConflict it
  /// gets no entries until then: the log has lost last(), or it ends before the position.
  /// `wake` is also called for the answers that the tail keeps to itself.
  LogTail(Cluster& cluster, GroupId group, Receiver receiver, Wake wake = [] {});

  /// Continues at `from`; 0: at the first entry that is kept. Not while a read is open. If `before`
  /// is known, the log must have it.
  void seek(Index from, const EntryId& before = {});
  /// Begins a read, unless one is open or the last one failed just now.
  void ask();

  [[nodiscard]] const client::Cursor& cursor() const { return *cursor_; }
  /// Returns the last entry that the receiver has had, or else the one before the position.
  [[nodiscard]] const EntryId& last() const { return last_; }
  /// Returns what last() was before the latest answer.
  [[nodiscard]] const EntryId& before() const { return before_; }
  /// Returns true if the receiver has had all entries that were acknowledged before seek().
  [[nodiscard]] bool caught_up() const { return end_ && !doubted_ && cursor_->next() > *end_; }

 private:
  void restart(Index from);
  void take(const client::ReadOutcome& outcome);
  [[nodiscard]] bool is_fresh() const;
  [[nodiscard]] bool continues(std::span<const client::Entry> entries, std::uint64_t connection);
  Chore verify();
  void give_up(const Entries& failure);

  Cluster& cluster_;
  const GroupId group_;
  const Receiver receiver_;
  const Wake wake_;
  std::optional<client::Cursor> cursor_;
  std::optional<Index> end_;  // of the first answer since seek()
  bool confirmed_ = false;    // cursor_ has had its linearizable answer
  std::uint64_t retry_at_ms_ = 0;

  EntryId last_;
  EntryId before_;
  Term term_;                     // an answer that begins with it needs no check
  std::uint64_t connection_ = 0;  // of the latest answer
  std::uint64_t sound_ms_ = 0;    // the log had last_ at this time
  bool doubted_ = false;          // a check comes before the next read
  bool verified_ = false;         // no answer has come since the check
  Chore check_;
  Lifetime lifetime_;
};

}  // namespace sluice::session
