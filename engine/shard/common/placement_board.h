// What the shards of a node and its planner tell each other. Any thread may call the functions.
#pragma once

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "wire/placement.h"

namespace sluice::shard {

class PlacementBoard {
 public:
  void put(const GroupReport& report) {
    const std::lock_guard lock(mutex_);
    reports_[report.group] = report;
    is_used_ = true;
  }
  void forget(GroupId group) {
    const std::lock_guard lock(mutex_);
    reports_.erase(group);
  }
  /// True from the first report on.
  [[nodiscard]] bool is_used() const { return is_used_; }
  /// Calls visit(report) for the groups of all shards, in order. The shards may wait meanwhile.
  template <class Visit>
  void for_each(Visit&& visit) const {
    const std::lock_guard lock(mutex_);
    for (const auto& [id, report] : reports_) visit(report);
  }

  /// The shard of the group sends it to the leader, once. It may get lost.
  void order(const MoveOrder& order) {
    const std::lock_guard lock(mutex_);
    orders_[order.group] = order;
    has_orders_ = true;
  }
  [[nodiscard]] std::vector<MoveOrder> take_orders(ShardId shard, std::uint32_t shards) {
    std::vector<MoveOrder> taken;
    if (!has_orders_) return taken;
    const std::lock_guard lock(mutex_);
    for (const auto& [id, order] : orders_) {
      if (id.value() % shards == shard.value()) taken.push_back(order);
    }
    for (const MoveOrder& order : taken) orders_.erase(order.group);
    has_orders_ = !orders_.empty();
    return taken;
  }

  /// New groups avoid these nodes. Only the leader of group 0 knows them.
  void set_full_nodes(std::vector<NodeId> nodes) {
    const std::lock_guard lock(mutex_);
    full_nodes_ = std::move(nodes);
  }
  [[nodiscard]] std::vector<NodeId> full_nodes() const {
    const std::lock_guard lock(mutex_);
    return full_nodes_;
  }

 private:
  mutable std::mutex mutex_;
  std::map<GroupId, GroupReport> reports_;
  std::map<GroupId, MoveOrder> orders_;
  std::vector<NodeId> full_nodes_;
  std::atomic<bool> is_used_ = false, has_orders_ = false;
};

}  // namespace sluice::shard
