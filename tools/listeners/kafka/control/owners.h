// The owner of a partition's group names its topic, its number and its min.insync.replicas.
//
// Admin records it before the partition enters the state, and after a change of that option. The
// coordinator completes that after `sluice upgrade`, a restore, a crash or a full disk. It compares
// the state with the nodes' statuses, which wake no group.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "tools/listeners/kafka/control/cluster.h"
#include "wire/group_config.h"

namespace sluice::kafka {

[[nodiscard]] GroupOwner owner_of(const std::string& topic, std::uint32_t partition,
                                  std::uint32_t copies_min);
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
  /// The partitions of `view_`, with GroupOwner::copies_min. Those that are not pending are done.
  std::map<GroupId, std::uint8_t> known_;
  std::map<GroupId, Pending> pending_;
  bool has_surveyed_ = false;
};

}  // namespace sluice::kafka
