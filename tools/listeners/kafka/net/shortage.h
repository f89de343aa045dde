// What the threads decide together while the memory is full: which connection may exceed the limit,
// and which ones are in the way. Any thread may call the functions. No request uses them otherwise.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace sluice::kafka {

class Shortage {
 public:
  struct Waiter {
    std::size_t request_bytes = 0;
    std::uint64_t id = 0;
    std::size_t thread = 0;
    auto operator<=>(const Waiter&) const = default;
  };
  /// Returns true if the connection may complete its request. One at a time may: otherwise all
  /// could wait for each other. After false it waits in line, the smallest request first.
  [[nodiscard]] bool ask_for_overdraft(const Waiter& waiter) {
    const std::lock_guard lock(mutex_);
    if (overdrawn_ == 0) overdrawn_ = waiter.id;
    if (overdrawn_ != waiter.id) waiting_.insert(waiter);
    return overdrawn_ == waiter.id;
  }
  /// The connection needs no overdraft any more. Returns the one that gets it instead.
  [[nodiscard]] std::optional<Waiter> end_overdraft(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    std::erase_if(waiting_, [id](const Waiter& waiter) { return waiter.id == id; });
    if (overdrawn_ != id) return std::nullopt;
    overdrawn_ = waiting_.empty() ? 0 : waiting_.begin()->id;
    if (waiting_.empty()) return std::nullopt;
    return waiting_.extract(waiting_.begin()).value();
  }

  struct Holder {
    std::size_t size_bytes = 0;
    std::uint64_t id = 0;
    auto operator<=>(const Holder&) const = default;
  };
  /// Replaces the list of a thread's connections that hold much.
  void set_holders(std::size_t thread, std::vector<Holder> holders) {
    const std::lock_guard lock(mutex_);
    holders_[thread] = std::move(holders);
  }
  /// Returns the largest holders of all threads, as many as hold `excess_bytes`. A smaller one may
  /// stand still just because it waits for their memory.
  [[nodiscard]] std::vector<Holder> in_the_way(std::size_t excess_bytes) const {
    std::vector<Holder> all;
    for (const std::lock_guard lock(mutex_); const auto& [thread, some] : holders_)
      all.insert(all.end(), some.begin(), some.end());
    std::ranges::sort(all, std::greater());
    std::size_t count = 0;
    for (std::size_t bytes = 0; count < all.size() && bytes < excess_bytes; ++count)
      bytes += all[count].size_bytes;
    all.resize(count);
    return all;
  }

 private:
  mutable std::mutex mutex_;
  std::uint64_t overdrawn_ = 0;  // 0: none
  std::set<Waiter> waiting_;
  std::map<std::size_t, std::vector<Holder>> holders_;  // by thread
};

}  // namespace sluice::kafka
