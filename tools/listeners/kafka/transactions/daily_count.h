// Estimates how often something has happened in the last 24 hours. It reads no clock.
#pragma once

#include <atomic>
#include <cstdint>

namespace sluice::kafka {

/// One thread adds, and any thread reads. A read at the change of the day can be wrong.
class DailyCount {
 public:
  static constexpr std::uint64_t kDayMs = 24 * 3'600'000;

  void add(std::uint64_t now_ms) {
    if (const std::uint64_t day = now_ms / kDayMs; day != day_) {
      yesterday_ = day == day_ + 1 ? today_.load() : 0;
      today_ = 0;
      day_ = day;
    }
    ++today_;
  }

  /// It assumes that the events of the previous day were spread evenly.
  [[nodiscard]] std::uint64_t at(std::uint64_t now_ms) const {
    const auto rest_of = [&](std::uint64_t count) {
      return count * (kDayMs - now_ms % kDayMs) / kDayMs;
    };
    const std::uint64_t day = now_ms / kDayMs;
    if (day == day_) return today_ + rest_of(yesterday_);
    return day == day_ + 1 ? rest_of(today_) : 0;
  }

 private:
  std::atomic<std::uint64_t> day_ = 0;
  std::atomic<std::uint32_t> today_ = 0, yesterday_ = 0;
};

}  // namespace sluice::kafka
