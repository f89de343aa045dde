// The periods in which a cluster existed only in a backup. They do not count towards the age of an
// entry, so a restored cluster does not delete at its start what the restore has brought back.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

namespace sluice::catalogue {

/// All times are in ns since 1970.
class AgePauses {
 public:
  /// More pauses are joined, which keeps entries longer.
  static constexpr std::size_t kPausesMax = 4;
  /// The end of a pause until the restored cluster runs. No pause counts beyond the present.
  static constexpr std::uint64_t kOpen = ~std::uint64_t{0};

  /// Returns nothing unless the times are those of bounds().
  [[nodiscard]] static std::optional<AgePauses> of(std::span<const std::uint64_t> bounds) {
    if (bounds.size() % 2 != 0 || bounds.size() > 2 * kPausesMax ||
        std::ranges::adjacent_find(bounds, std::ranges::greater_equal()) != bounds.end())
      return std::nullopt;
    AgePauses pauses;
    pauses.bounds_.assign(bounds.begin(), bounds.end());
    return pauses;
  }

  /// Adds the pause of a restore to `begin_ns`. It absorbs the pauses that end after its beginning.
  void add(std::uint64_t begin_ns, std::uint64_t end_ns = kOpen) {
    if (begin_ns >= end_ns) return;
    while (!bounds_.empty() && bounds_.back() >= begin_ns) {
      bounds_.pop_back();
      begin_ns = std::min(begin_ns, bounds_.back());
      bounds_.pop_back();
    }
    bounds_.push_back(begin_ns);
    bounds_.push_back(end_ns);
    if (bounds_.size() > 2 * kPausesMax) bounds_.erase(bounds_.begin() + 1, bounds_.begin() + 3);
  }

  /// True if the last pause has begun before `now_ns`, and ends more than `margin_ns` later.
  [[nodiscard]] bool lasts_beyond(std::uint64_t now_ns, std::uint64_t margin_ns = 0) const {
    return !bounds_.empty() && bounds_[bounds_.size() - 2] < now_ns &&
           bounds_.back() > now_ns + margin_ns;
  }
  void end_at(std::uint64_t now_ns) {
    if (lasts_beyond(now_ns)) bounds_.back() = now_ns;
  }

  /// Returns the paused time between two moments.
  [[nodiscard]] std::uint64_t between_ns(std::uint64_t from_ns, std::uint64_t to_ns) const {
    std::uint64_t sum_ns = 0;
    for (std::size_t i = 0; i < bounds_.size() && from_ns < to_ns; i += 2)
      sum_ns += std::clamp(bounds_[i + 1], from_ns, to_ns) - std::clamp(bounds_[i], from_ns, to_ns);
    return sum_ns;
  }

  /// Returns the paused time that an entry has behind it if it reaches `age_ns` at `now_ns`.
  [[nodiscard]] std::uint64_t paused_ns(std::uint64_t age_ns, std::uint64_t now_ns) const {
    const std::uint64_t due_ns = now_ns - std::min(now_ns, age_ns);
    std::uint64_t sum_ns = 0;
    for (std::size_t end = bounds_.size(); end > 0; end -= 2) {
      if (due_ns - std::min(due_ns, sum_ns) >= bounds_[end - 1]) break;
      sum_ns += std::min(bounds_[end - 1], now_ns) - std::min(bounds_[end - 2], now_ns);
    }
    return sum_ns;
  }

  /// Returns the beginning and the end of each pause, rising.
  [[nodiscard]] const std::vector<std::uint64_t>& bounds() const { return bounds_; }
  bool operator==(const AgePauses&) const = default;

 private:
  std::vector<std::uint64_t> bounds_;
};

}  // namespace sluice::catalogue
