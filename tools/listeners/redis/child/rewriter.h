// Replaces the commands of the stream that would have another effect on a follower than they had on
// the primary (STREAM.md). It does no IO.
//
// The log keeps the primary's bytes. So Redis' offset moves away from that of the log, by a
// *shift*.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "tools/listeners/redis/log/framer.h"

namespace sluice::redis {

class Rewriter {
 public:
  /// Redis is at `offset`, and between two transactions. `uses_own_clock`: as a replica, it judges
  /// some commands by its own clock.
  explicit Rewriter(std::uint64_t offset, bool uses_own_clock = true)
      : uses_own_clock_(uses_own_clock), written_(offset) {}

  /// Returns the bytes for Redis. It holds back a command that it may have to replace.
  [[nodiscard]] std::string rewrite(std::string_view bytes);

  /// Returns by how much Redis' offset exceeds that of the log, after all bytes so far. A negative
  /// shift wraps around.
  [[nodiscard]] std::uint64_t shift() const { return shift_at(written_); }
  /// The same for an earlier offset of Redis, which ends a command or a transaction.
  [[nodiscard]] std::uint64_t shift_at(std::uint64_t offset) const;
  /// No later call of shift_at() has a lower offset.
  void forget_before(std::uint64_t offset);
  [[nodiscard]] std::size_t shifts() const { return shifts_.size(); }

 private:
  struct Shift {
    std::uint64_t from = 0, bytes = 0;
  };

  [[nodiscard]] bool may_replace() const;
  void finish_command(std::string_view end, std::string& out);

  bool uses_own_clock_;
  Framer framer_{Framer::Source::kStream};
  bool is_in_transaction_ = false;
  bool passes_ = false;    // the unfinished command is not held back
  std::string held_;       // its beginning
  std::uint64_t written_;  // Redis' offset after the returned bytes
  std::deque<Shift> shifts_{Shift{}};
};

}  // namespace sluice::redis
