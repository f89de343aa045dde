// A limit on a rate, which threads share. It keeps one number: the time at which all that was used
// is paid for. So a large request passes whole, and the next one waits longer.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace sluice::access {

class Meter {
 public:
  /// `per_s` 0: no limit. After a pause, the amount of `burst_ns` passes at once.
  Meter(std::uint64_t per_s, std::uint64_t burst_ns)
      : ns_each_(per_s == 0 ? 0 : 1e9 / static_cast<double>(per_s)), burst_ns_(burst_ns) {}

  [[nodiscard]] bool admits(std::uint64_t now_ns) const { return paid_ns_ <= now_ns + burst_ns_; }

  /// Returns the time from which admits() is true.
  [[nodiscard]] std::uint64_t admits_at_ns() const {
    return std::max<std::uint64_t>(paid_ns_, burst_ns_) - burst_ns_;
  }

  /// True if it equals a new meter.
  [[nodiscard]] bool is_idle(std::uint64_t now_ns) const { return paid_ns_ <= now_ns; }

  void charge(std::uint64_t amount, std::uint64_t now_ns) {
    const std::uint64_t cost_ns = cost_ns_of(amount);
    if (cost_ns == 0) return;
    std::uint64_t paid_ns = paid_ns_;
    while (!paid_ns_.compare_exchange_weak(paid_ns, std::max(paid_ns, now_ns) + cost_ns)) {
    }
  }

  /// Takes back an earlier charge.
  void refund(std::uint64_t amount) {
    std::uint64_t paid_ns = paid_ns_;
    while (
        !paid_ns_.compare_exchange_weak(paid_ns, paid_ns - std::min(paid_ns, cost_ns_of(amount)))) {
    }
  }

 private:
  [[nodiscard]] std::uint64_t cost_ns_of(std::uint64_t amount) const {
    constexpr double kCostNsMax = 86'400e9;
    return static_cast<std::uint64_t>(std::min(static_cast<double>(amount) * ns_each_, kCostNsMax));
  }

  const double ns_each_;
  const std::uint64_t burst_ns_;
  std::atomic<std::uint64_t> paid_ns_ = 0;
};

}  // namespace sluice::access
