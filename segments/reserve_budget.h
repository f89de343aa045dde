// How much of the reserve each kind of record may use on a full disk.
//
// Invariant: a full node can be killed at any moment, and start again, any number of times. A start
// uses up one empty segment, so it must free another one, by writing its live records again. Hence
// the last segment that takes records has no more live bytes than a start writes again.
//
// The budgets are shares of those bytes. A kind of record gets a larger share than each kind that
// waits for it, so the record that frees space always fits.
#pragma once

#include <cstdint>

namespace sluice::segments {

/// Each field is a limit on the live bytes of that segment, including those of all other kinds.
struct ReserveBudget {
  /// What a start of any version writes again. Votes, trims and the cleaner's moves may use it all.
  std::uint64_t rewritten_bytes = 0;
  /// Small writes from a leader. They have more room than the leader had when it took them.
  std::uint64_t followed_small_bytes = 0;
  /// Small writes from clients, such as offsets and deletions, which allow a trim.
  std::uint64_t small_bytes = 0;
  /// Other entries from a leader. They allow nothing, but a trim comes after them in the log.
  std::uint64_t followed_bytes = 0;
};

[[nodiscard]] constexpr ReserveBudget reserve_budget(std::uint64_t segment_bytes) {
  const std::uint64_t rewritten = segment_bytes / 4;
  // Each kind takes half of what the kinds below it leave.
  const auto above = [&](std::uint64_t lower) { return lower + (rewritten - lower) / 2; };
  return {.rewritten_bytes = rewritten,
          .followed_small_bytes = above(above(above(0))),
          .small_bytes = above(above(0)),
          .followed_bytes = above(0)};
}

static_assert(reserve_budget(32).followed_bytes == 4 && reserve_budget(32).small_bytes == 6 &&
              reserve_budget(32).followed_small_bytes == 7);

}  // namespace sluice::segments
