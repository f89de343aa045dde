// What a follower may serve of one partition, between the threads of a node. The partition's shard
// writes it (follower_reads.h), and any thread reads it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <utility>

namespace sluice::kafka {

class FollowerSlot {
 public:
  enum class Status : std::uint8_t {
    kUnchecked,  // no consumer has read this copy lately
    kInSync,
    kBehind,  // its last check has failed, or is late
  };

  /// For a consumer. The checks go on while consumers call it.
  [[nodiscard]] Status use() {
    if (!is_used.load(std::memory_order_relaxed)) is_used = true;
    return status;
  }

  /// `job` runs once, on the state's thread, after the next TransactionSlot::set_known().
  void await_state(std::function<void()> job) {
    const std::lock_guard lock(mutex_);
    on_state_ = std::move(job);
  }
  void on_state() {
    const std::lock_guard lock(mutex_);
    if (on_state_) std::exchange(on_state_, nullptr)();
  }

  std::atomic<Status> status = Status::kUnchecked;
  std::atomic<bool> is_used = false;
  /// No transaction is open below it, and TransactionSlot::known() has the aborted ones. Each rise
  /// counts as a change of the group (Logs). It returns to 0 when the checks end or the replica
  /// goes.
  std::atomic<std::int64_t> stable_offset = 0;
  /// `stable_offset` follows each new record, and not only each check.
  std::atomic<bool> follows_stable = false;

 private:
  std::mutex mutex_;
  std::function<void()> on_state_;
};

}  // namespace sluice::kafka
