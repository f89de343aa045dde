// Brings work from other threads to the thread of a listener.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <iterator>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "engine/io/io.h"

namespace sluice::listeners {

/// Passes on at most one wake() for each round of a loop.
class Bell final : public io::Waker {
 public:
  explicit Bell(io::Waker& waker) : waker_(waker) {}

  /// Any thread may call it, after it has left the news.
  void wake() override {
    if (!has_rung_.exchange(true)) waker_.wake();
  }
  /// The loop calls it before it looks for news.
  void reset() { has_rung_.exchange(false); }

 private:
  io::Waker& waker_;
  std::atomic<bool> has_rung_ = false;
};

/// Any thread may post. Only the loop's thread calls the other functions.
template <class Item>
class Inbox {
 public:
  /// `waker` must outlive it.
  explicit Inbox(io::Waker& waker) : waker_(waker) {}

  void post(Item item) {
    std::unique_lock lock(mutex_);
    if (is_closed_) return;  // The item is destroyed after the lock, because that can post another.
    items_.push_back(std::move(item));
    const bool wakes = needs_wake();
    lock.unlock();
    if (wakes) waker_.wake();
  }

  /// The item waits for the loop's next round, and wakes nobody.
  void post_quietly(Item item) {
    const std::lock_guard lock(mutex_);
    if (!is_closed_) items_.push_back(std::move(item));
  }

  /// Posts all of `items`, with one wake-up, and leaves it empty.
  void post_all(std::vector<Item>& items) {
    std::unique_lock lock(mutex_);
    const bool wakes = !is_closed_ && needs_wake();
    if (!is_closed_) std::ranges::move(items, std::back_inserter(items_));
    lock.unlock();
    items.clear();
    if (wakes) waker_.wake();
  }

  /// Passes the posted items to `take`, in their order. Returns false if there were none.
  template <class Take>
  bool empty_into(Take take) {
    std::unique_lock lock(mutex_);
    taken_.swap(items_);
    has_woken_ = false;
    lock.unlock();
    if (taken_.empty()) return false;
    for (Item& item : taken_) take(item);
    taken_.clear();
    return true;
  }

  /// Posts of the calling thread wake nobody from now on. So before it sleeps, it must call
  /// empty_into() until that returns false.
  void skip_own_wakes() {
    const std::lock_guard lock(mutex_);
    home_ = std::this_thread::get_id();
  }

  /// Drops the posted items. Later ones are dropped on the threads that post them.
  void close() {
    std::unique_lock lock(mutex_);
    is_closed_ = true;
    taken_.swap(items_);
    lock.unlock();
    taken_.clear();
  }

 private:
  [[nodiscard]] bool needs_wake() {
    return std::this_thread::get_id() != home_ && !std::exchange(has_woken_, true);
  }

  io::Waker& waker_;
  std::mutex mutex_;  // guards all but `taken_`
  std::vector<Item> items_, taken_;
  std::thread::id home_;
  bool has_woken_ = false;  // for the items at hand
  bool is_closed_ = false;
};

using Job = std::move_only_function<void()>;
/// A job never runs inside post().
using Mailbox = Inbox<Job>;

}  // namespace sluice::listeners
