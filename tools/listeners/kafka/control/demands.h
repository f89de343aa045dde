// Makes the partitions of a topic with flush.messages or flush.ms demand the fsync policy `always`.
// The state group demands it too, so that a topic with flush.messages=1 takes transactions under
// any policy. That demand is never ended. The functions block, and throw Refusal.
//
// What a crash leaves, and who completes it:
//   the option without Topic::has_demands   the coordinator sets all demands, and notes that
//   Topic::has_demands without the option   the coordinator ends them, after the transactions
//   both, and a group without its demand    the group's leader sets it
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>

#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/control/local_partitions.h"

namespace sluice::kafka {

[[nodiscard]] std::set<GroupId> logs_of(const Topic& topic);

/// Returns when the demands of `logs` and of the state group are committed.
void demand_always(Cluster& cluster, GroupId state_group, const std::set<GroupId>& logs);

/// The work of one listener. One thread uses it.
class DemandKeeper {
 public:
  /// The references outlive the keeper.
  DemandKeeper(Store& store, LocalPartitions& partitions)
      : store_(store), partitions_(partitions) {}

  /// Returns true if settle() may have work. It does not block.
  [[nodiscard]] bool is_due(const View& view, bool coordinates) const;
  /// Returns an empty string, or the problem of one group.
  [[nodiscard]] std::string settle(Cluster& cluster, bool coordinates);

 private:
  using Clock = std::chrono::steady_clock;

  /// Returns the groups that this node leads, and that have lost their demand.
  [[nodiscard]] std::set<GroupId> lacking(const View& view) const;
  /// Leaves in `unwanted` those topics that a transaction can no longer join by their option.
  void keep_settled(std::map<TopicId, Topic>& unwanted, Clock::time_point read_at);

  Store& store_;
  LocalPartitions& partitions_;
  std::map<TopicId, Clock::time_point> unwanted_since_;
};

}  // namespace sluice::kafka
