// The memory that requests and answers of all connections share.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <memory>
#include <utility>

namespace sluice::kafka {

/// It only counts. Whoever is about to take much asks first. Any thread may use it.
class alignas(64) Memory {
 public:
  explicit Memory(std::size_t bytes_max) : bytes_max_(bytes_max) {}
  /// Makes one of `count` parts of `whole`, for one thread. It has the limit of the whole, and
  /// tells it only of large changes, so that the threads do not write to one counter for each
  /// request. Together the parts keep back at most 1/64 of the limit.
  Memory(std::shared_ptr<Memory> whole, std::size_t count)
      : bytes_max_(whole->bytes_max_),
        step_bytes_(static_cast<std::ptrdiff_t>(bytes_max_ / 64 / count)),
        whole_(std::move(whole)) {}

  [[nodiscard]] std::size_t used_bytes() const {
    const std::ptrdiff_t others = whole_ ? whole_->used_.load(std::memory_order_relaxed) : 0;
    return static_cast<std::size_t>(
        std::max<std::ptrdiff_t>(others + used_.load(std::memory_order_relaxed), 0));
  }
  [[nodiscard]] std::size_t bytes_max() const { return bytes_max_; }
  /// Half is used: answers to Fetch become smaller.
  [[nodiscard]] bool is_tight() const { return used_bytes() >= bytes_max_ / 2; }
  /// Large requests and all reads wait, and stalled connections are closed.
  [[nodiscard]] bool is_full() const { return used_bytes() >= bytes_max_; }
  /// Another part of the same whole may be full.
  [[nodiscard]] bool is_nearly_full() const {
    return used_bytes() + 2 * static_cast<std::size_t>(step_bytes_) >= bytes_max_;
  }

 private:
  friend class Hold;
  void add(std::ptrdiff_t bytes) {
    const std::ptrdiff_t used = used_.fetch_add(bytes, std::memory_order_relaxed) + bytes;
    if (whole_ && std::abs(used) > step_bytes_)
      whole_->add(used_.exchange(0, std::memory_order_relaxed));
  }

  const std::size_t bytes_max_;
  const std::ptrdiff_t step_bytes_ = 0;
  const std::shared_ptr<Memory> whole_;
  std::atomic<std::ptrdiff_t> used_ = 0;  // of a part: what the whole does not know yet
};

/// Bytes that count as used during its lifetime.
class Hold {
 public:
  explicit Hold(std::shared_ptr<Memory> memory) : memory_(std::move(memory)) {}
  Hold(const Hold&) = delete;
  Hold& operator=(const Hold&) = delete;
  ~Hold() { set(0); }

  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }
  void set(std::size_t size_bytes) {
    if (size_bytes == size_bytes_) return;
    memory_->add(static_cast<std::ptrdiff_t>(size_bytes - size_bytes_));  // may be negative
    size_bytes_ = size_bytes;
  }
  /// Counts its bytes in another part of the same whole from now on.
  void move_to(std::shared_ptr<Memory> memory) {
    const std::size_t size_bytes = size_bytes_;
    set(0);
    memory_ = std::move(memory);
    set(size_bytes);
  }

 private:
  std::shared_ptr<Memory> memory_;
  std::size_t size_bytes_ = 0;
};

}  // namespace sluice::kafka
