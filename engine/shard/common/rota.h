// Gives each of many items one turn in a period, some of them in each tick. So a duty that concerns
// all groups or all connections never holds up a round for long.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace sluice::shard {

class Rota {
 public:
  /// So many have their turn at the beginning of a period.
  static constexpr std::size_t kAtOnce = 64;

  struct Turns {
    std::size_t first = 0, end = 0;
  };

  explicit Rota(std::uint64_t period_ns) : period_ns_(period_ns) {}

  /// The positions whose turn has come, of `count` items. If items change their positions, one can
  /// miss a turn or have two.
  [[nodiscard]] Turns due(std::uint64_t now_ns, std::size_t count) {
    if (is_through_) {
      if (now_ns < end_ns_) return {};
      end_ns_ = now_ns + period_ns_;
      next_ = 0;
    }
    const std::uint64_t passed_ns = period_ns_ - (end_ns_ - std::min(now_ns, end_ns_));
    const std::size_t end = std::min<std::size_t>(count, kAtOnce + count * passed_ns / period_ns_);
    is_through_ = end == count;
    return {std::min(std::exchange(next_, std::max(next_, end)), end), end};
  }

 private:
  std::uint64_t period_ns_;
  std::uint64_t end_ns_ = 0;  // of this period
  std::size_t next_ = 0;
  bool is_through_ = true;
};

}  // namespace sluice::shard
