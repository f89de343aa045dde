// A queue of plain values in blocks, with access by position. It grows without moving full blocks
// (an index of millions of batches must not be copied while commits wait), and takes one allocation
// for a whole block; a block that was emptied is kept for the next. The first block begins small,
// because most of a million queues hold a few values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "wire/check.h"
#include "wire/prefetch.h"
#include "wire/ring.h"

namespace sluice::segments {

template <class T, std::size_t kBlockValues = 128>
class BlockQueue {
 public:
  BlockQueue() = default;
  BlockQueue(BlockQueue&&) = default;  // what was moved from may only be destroyed or assigned to
  BlockQueue& operator=(BlockQueue&&) = default;
  BlockQueue(const BlockQueue& other)
      : blocks_(other.blocks_), spare_(other.spare_), begin_(other.begin_), size_(other.size_) {
    end_at(other.end_place_);
  }
  BlockQueue& operator=(const BlockQueue& other) { return *this = BlockQueue(other); }

  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }

  /// Precondition of these: i < size(), or !empty(). A reference into a full block stays valid
  /// until its value goes, or until shrink_to_fit().
  [[nodiscard]] const T& operator[](std::size_t i) const { return at(i); }
  [[nodiscard]] T& operator[](std::size_t i) { return const_cast<T&>(at(i)); }
  [[nodiscard]] const T& front() const { return at(0); }
  [[nodiscard]] const T& back() const { return end_[-1]; }

  /// Asks for the memory of the last value and of the next one.
  void prefetch_end() const {
    if (end_ == nullptr) return;
    prefetch_line(end_ - 1);
    prefetch_line(end_);
  }

  void push_back(const T& value) {
    if (end_place_ == end_room_) [[unlikely]]
      return push_after_growth(value);
    *end_ = value;
    ++end_;
    ++end_place_;
    ++size_;
  }

  void pop_front() {
    SLUICE_CHECK(size_ > 0);
    --size_;
    if (++begin_ < kBlockValues) return;
    spare_ = std::move(blocks_.front());
    blocks_.pop_front();
    begin_ = 0;
    if (blocks_.empty()) end_at(0);
  }

  void pop_back() {
    SLUICE_CHECK(size_ > 0);
    --size_;
    --end_;
    --end_place_;
    if (begin_ + size_ > (blocks_.size() - 1) * kBlockValues) return;
    spare_ = std::move(blocks_.back());
    blocks_.pop_back();
    end_at(blocks_.empty() ? 0 : kBlockValues);
  }

  /// Gives back the memory that its values do not need, but for the rest of a full block.
  void shrink_to_fit() {
    spare_ = std::vector<T>();
    if (size_ < kBlockValues && (blocks_.size() > 1 || end_room_ > size_)) {
      std::vector<T> only(size_);
      for (std::size_t i = 0; i < size_; ++i) only[i] = at(i);
      blocks_.clear();
      if (size_ > 0) blocks_.push_back(std::move(only));
      begin_ = 0;
      end_at(size_);
    }
    blocks_.shrink_to_fit();
  }

 private:
  static constexpr std::size_t kFirstValues = std::min<std::size_t>(4, kBlockValues);

  /// Takes a copy, because the value may lie in the block that grows.
  [[gnu::noinline]] void push_after_growth(T value) {
    if (!blocks_.empty() && end_room_ < kBlockValues) {
      std::vector<T>& last = blocks_.back();
      last.reserve(std::min(4 * end_room_, kBlockValues));
      last.resize(std::min(4 * end_room_, kBlockValues));
      end_at(end_place_);
    } else {
      if (spare_.empty()) spare_.resize(blocks_.empty() ? kFirstValues : kBlockValues);
      blocks_.reserve(1);
      blocks_.push_back(std::exchange(spare_, {}));
      end_at(0);
    }
    push_back(value);
  }

  [[nodiscard]] const T& at(std::size_t i) const {
    if (const std::size_t from_end = size_ - i; from_end <= end_place_) {
      return *(end_ - static_cast<std::ptrdiff_t>(from_end));
    }
    const std::size_t place = begin_ + i;
    return blocks_[place / kBlockValues][place % kBlockValues];
  }
  void end_at(std::size_t place) {
    end_ = blocks_.empty() ? nullptr : blocks_.back().data() + place;
    end_place_ = place;
    end_room_ = blocks_.empty() ? 0 : blocks_.back().size();
  }

  // Invariant: the last block holds at least one value or is the block that begin_ points into.
  Ring<std::vector<T>> blocks_;  // each of kBlockValues, but the last may be smaller
  std::vector<T> spare_;         // a block, or empty
  std::size_t begin_ = 0;        // of the first value, in the first block
  std::size_t size_ = 0;
  // Where the next value goes, unless the last block is full, and that place's number in the block
  // (0 without a block). At hand, since most that is asked of one index among thousands is its end.
  T* end_ = nullptr;
  std::size_t end_place_ = 0;
  std::size_t end_room_ = 0;  // the size of the last block
};

}  // namespace sluice::segments
