// Decides when a round of replies closes. It does no IO, and no promise depends on it.
//
// A round costs the nodes as much processor time as 10 to 15 commands do. So busy clients should
// form two large rounds, of which one commits while Redis works on the other. A client that is
// alone never waits.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

namespace sluice::redis {

class Pace {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// Returns true if the open round should close now. It has replies for `clients` connections.
  [[nodiscard]] bool is_due(std::size_t clients, std::size_t size_bytes, Time now) {
    const bool is_large = 2 * clients >= busy_clients_ || size_bytes >= kLargeBytes;
    if (is_large || rounds_ > 0) return is_large && rounds_ < kRoundsMax;
    if (!due_at_) due_at_ = now + kWaitMax;
    return now >= *due_at_;
  }
  /// Ask again at this time, even if nothing happens.
  [[nodiscard]] std::optional<Time> due_at() const { return due_at_; }

  void on_close(std::size_t clients) {
    due_at_.reset();
    ++rounds_;
    waiting_clients_ += clients;
  }
  /// `open_clients` have replies in the open round.
  void on_release(std::size_t clients, std::size_t open_clients) {
    busy_clients_ = std::max(waiting_clients_ + open_clients, busy_clients_ * 15 / 16);
    --rounds_;
    waiting_clients_ -= clients;
  }

 private:
  static constexpr std::size_t kRoundsMax = 2;
  static constexpr std::chrono::microseconds kWaitMax{500};
  static constexpr std::size_t kLargeBytes = 128u << 10;

  std::size_t rounds_ = 0, waiting_clients_ = 0;  // closed, and not released
  std::size_t busy_clients_ = 0;                  // the most that have waited at once lately
  std::optional<Time> due_at_;
};

}  // namespace sluice::redis
