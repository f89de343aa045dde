// The newest view of each group, for the threads that do not run the group's shard. Any thread may
// use it.
//
// A shard writes a view before it reports an append that the view includes. So every thread knows a
// record by the time its producer has the acknowledgement.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "engine/local/group_view.h"
#include "tools/listeners/kafka/data/follower_slot.h"
#include "tools/listeners/kafka/transactions/slot.h"

namespace sluice::kafka {

class ViewBoard {
 public:
  /// A thread that wants to hear of the next change of a group.
  struct Watcher {
    std::size_t thread = 0;
    bool wants_entries = false;   // it will probably read the new entries at once
    bool reads_by_count = false;  // with LocalRead::from_count
  };

  /// It waits for records in several groups, and belongs to no thread meanwhile.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    /// Returns true only once. That caller must end the wait.
    [[nodiscard]] bool claim() { return !is_claimed_.exchange(true); }
    [[nodiscard]] bool is_claimed() const { return is_claimed_; }
    /// Ends the wait, after claim(). `thread` is the calling one.
    virtual void resume(std::size_t thread) = 0;

   private:
    std::atomic<bool> is_claimed_ = false;
  };
  using Waiters = std::vector<std::shared_ptr<Waiter>>;

  /// The end of a group's data, as in GroupView.
  struct DataEnd {
    Index index{};
    std::uint64_t count = 0;
  };

  class alignas(64) Slot {
   public:
    /// Rises with each write(). 0: there is no view yet.
    [[nodiscard]] std::uint64_t version() const { return version_.load(std::memory_order_acquire); }
    /// Copies the view, and returns its version. The next write() returns `watcher`.
    std::uint64_t read(GroupView& view, const std::optional<Watcher>& watcher) {
      const std::lock_guard lock(mutex_);
      if (watcher) {
        std::erase_if(watchers_, [&](const Watcher& old) { return old.thread == watcher->thread; });
        watchers_.push_back(*watcher);
      }
      view = view_;
      return version();
    }
    /// Returns false, and does nothing, unless this node leads and the data ends at `data_index`.
    [[nodiscard]] bool add(const std::shared_ptr<Waiter>& waiter, Index data_index) {
      const std::lock_guard lock(mutex_);
      if (!view_.leads || view_.data_index != data_index) return false;
      if (waiters_.size() == waiters_.capacity()) {
        std::erase_if(waiters_, [](const auto& old) { return old->is_claimed(); });
        waiters_.reserve(2 * waiters_.size());  // so that few calls clean it
      }
      waiters_.push_back(waiter);
      return true;
    }
    /// Moves the watchers into `watchers`, and returns the old end. Moves the
    /// waiters too, if the condition of add() has ended.
    DataEnd write(const GroupView& view, std::vector<Watcher>& watchers, Waiters& waiters) {
      watchers.clear();
      waiters.clear();
      const std::lock_guard lock(mutex_);
      watchers.swap(watchers_);
      if (!view.leads || view.data_index != view_.data_index) waiters.swap(waiters_);
      version_.store(version() + 1, std::memory_order_release);
      const DataEnd old{view_.data_index, view_.data_count};
      view_ = view;
      return old;
    }

    TransactionSlot transactions;
    FollowerSlot follower;

   private:
    std::atomic<std::uint64_t> version_ = 0;
    std::mutex mutex_;
    GroupView view_;
    std::vector<Watcher> watchers_;
    Waiters waiters_;
  };

  /// A slot lives as long as the board. So each thread asks only once for a group.
  [[nodiscard]] Slot& slot(GroupId group) {
    const std::lock_guard lock(mutex_);
    return slots_[group];
  }

 private:
  std::mutex mutex_;
  std::unordered_map<GroupId, Slot> slots_;
};

}  // namespace sluice::kafka
