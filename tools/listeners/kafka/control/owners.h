// Records each partition's topic and number as the owner of its group. Only a partition that is in
// the state gets one, so a failed creation leaves no false owner.
//
// The coordinator compares the state with the nodes' statuses, which wake no group. That one
// mechanism covers new partitions, `sluice upgrade`, a restore, a crash and a full disk.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <span>

#include "tools/listeners/kafka/control/cluster.h"
#include "wire/group_config.h"

namespace sluice::kafka {

[[nodiscard]] std::map<GroupId, GroupOwner> owners_of(const Topic& topic);

/// It serves one period as the coordinator. One thread uses it.
class OwnerKeeper {
 public:
  /// Returns true if record() has work for this view. It does not block.
  [[nodiscard]] bool is_due(const std::shared_ptr<const View>& view);
  /// Records some owners, and tries those that fail again later. `nodes` are the connected ones.
  /// Throws Refusal if it is stopped.
  void record(Cluster& cluster, std::span<const NodeId> nodes);

 private:
  using Clock = std::chrono::steady_clock;
  struct Pending {
    GroupOwner owner;
    Clock::time_point due_at{};
    std::chrono::seconds pause{1};
  };

  void take(const View& view);
  void survey(Cluster& cluster, std::span<const NodeId> nodes);

  std::shared_ptr<const View> view_;
  std::set<GroupId> known_;  // the partitions of `view_`; those that are not pending are done
  std::map<GroupId, Pending> pending_;
  bool has_surveyed_ = false;
};

}  // namespace sluice::kafka
