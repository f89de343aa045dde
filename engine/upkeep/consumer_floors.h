// How far the slowest consumer of each log has come, for logs whose retention waits for consumers.
// Shards ask, and a thread of the node reads the offsets (engine/floor_reader.h). Any thread
// may call the functions.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "wire/ids.h"

namespace sluice::upkeep {

class ConsumerFloors {
 public:
  /// By log: the first index that a consumer has not committed.
  using Floors = std::map<GroupId, Index>;

  /// Returns nothing if the log has no consumer. While the offsets are not known it returns 1.
  [[nodiscard]] std::optional<Index> floor_of(GroupId group) {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(is_wanted_, true) && on_wanted_) on_wanted_();
    if (!floors_) return Index(1);
    const auto found = floors_->find(group);
    return found == floors_->end() ? std::nullopt : std::optional(found->second);
  }

  /// `on_wanted` runs with the first question after each take_wish(). It must not call this object.
  void set_reader(std::function<void()> on_wanted) {
    const std::lock_guard lock(mutex_);
    on_wanted_ = std::move(on_wanted);
  }
  /// True if a shard has asked since the last call.
  [[nodiscard]] bool take_wish() {
    const std::lock_guard lock(mutex_);
    return std::exchange(is_wanted_, false);
  }
  void publish(std::optional<Floors> floors) {
    const std::lock_guard lock(mutex_);
    floors_.swap(floors);
  }

 private:
  std::mutex mutex_;
  std::optional<Floors> floors_;
  std::function<void()> on_wanted_;
  bool is_wanted_ = false;
};

}  // namespace sluice::upkeep
