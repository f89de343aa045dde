// Brings work from other threads to the thread of the clients.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "engine/io/io.h"

namespace sluice::etcd::server {

/// Wakes the thread of the clients. It makes at most one system call for each of its rounds.
class Bell {
 public:
  explicit Bell(io::Waker& waker) : waker_(waker) {}

  /// Any thread may call it, after it has left the news.
  void ring() {
    if (!has_rung_.exchange(true)) waker_.wake();
  }
  /// The thread of the clients calls it before it looks for news.
  void reset() { has_rung_.exchange(false); }

 private:
  io::Waker& waker_;
  std::atomic<bool> has_rung_ = false;
};

template <class Item>
class Inbox {
 public:
  explicit Inbox(Bell& bell) : bell_(bell) {}

  /// Any thread may call it.
  void post(Item item) {
    std::unique_lock lock(mutex_);
    items_.push_back(std::move(item));
    const bool is_first = items_.size() == 1;
    lock.unlock();
    if (is_first) bell_.ring();
  }

  /// Passes the posted items to `take`, in their order.
  template <class Take>
  void empty_into(Take take) {
    std::unique_lock lock(mutex_);
    taken_.swap(items_);
    lock.unlock();
    for (Item& item : taken_) take(item);
    taken_.clear();
  }

 private:
  Bell& bell_;
  std::mutex mutex_;
  std::vector<Item> items_, taken_;
};

using Job = std::move_only_function<void()>;
using Mailbox = Inbox<Job>;

}  // namespace sluice::etcd::server
