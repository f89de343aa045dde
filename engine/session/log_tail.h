// Follows a log for as long as a consumer lives.
//
// A node that is cut off from the others answers reads, and never has news. So after each wait
// without entries a majority confirms the end of the log, or another node takes over.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "engine/client/cursor.h"
#include "engine/session/calls.h"

namespace sluice::session {

/// Puts the failure of a cursor into words.
[[nodiscard]] std::unexpected<Error> failure_of(const client::Cursor& cursor, GroupId group,
                                                const Calls& calls);

class LogTail {
 public:
  using Entries = Outcome<std::span<const client::Entry>>;
  using Receiver = std::function<void(const Entries&)>;

  /// `receiver` gets each answer, also an empty one. It may call seek().
  LogTail(Calls& calls, GroupId group, Receiver receiver);

  /// Continues at `from`; 0: at the first entry that is kept. Not while a read is open.
  void seek(Index from);
  /// Begins a read, unless one is open or the last one failed just now.
  void ask();

  [[nodiscard]] const client::Cursor& cursor() const { return *cursor_; }
  /// Returns true if the receiver has had all entries that were acknowledged before seek().
  [[nodiscard]] bool caught_up() const { return end_ && cursor_->next() > *end_; }

 private:
  void restart(Index from);
  void take(const client::ReadOutcome& outcome);

  Calls& calls_;
  const GroupId group_;
  const Receiver receiver_;
  std::optional<client::Cursor> cursor_;
  std::optional<Index> end_;  // of the first answer since seek()
  bool confirmed_ = false;    // cursor_ has had its linearizable answer
  std::uint64_t retry_at_ms_ = 0;
  Lifetime lifetime_;
};

}  // namespace sluice::session
