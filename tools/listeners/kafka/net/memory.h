// The memory that requests and answers of all connections share.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace sluice::kafka {

/// It only counts. Whoever is about to take much asks first. Any thread may use it.
class Memory {
 public:
  explicit Memory(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  [[nodiscard]] std::size_t used_bytes() const { return used_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t bytes_max() const { return bytes_max_; }
  /// Half is used: answers to Fetch become smaller.
  [[nodiscard]] bool is_tight() const { return used_bytes() >= bytes_max_ / 2; }
  /// Large requests and all reads wait, and stalled connections are closed.
  [[nodiscard]] bool is_full() const { return used_bytes() >= bytes_max_; }

 private:
  friend class Hold;
  const std::size_t bytes_max_;
  std::atomic<std::size_t> used_ = 0;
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
    memory_->used_.fetch_add(size_bytes - size_bytes_, std::memory_order_relaxed);  // may wrap
    size_bytes_ = size_bytes;
  }

 private:
  std::shared_ptr<Memory> memory_;
  std::size_t size_bytes_ = 0;
};

}  // namespace sluice::kafka
