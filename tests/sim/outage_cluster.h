// A cluster that can lose power on all nodes at once, also while some groups have a weak fsync
// policy. Such groups lose entries then. The others must not (durability_checks.h).
#pragma once

#include <cstdint>

#include "tests/sim/durability_checks.h"
#include "tests/sim/incident_cluster.h"

namespace sluice::sim {

class OutageCluster {
 public:
  using Nodes = IncidentCluster::Nodes;

  /// All outlive this. `nodes` has all nodes of the cluster, when it has been founded.
  OutageCluster(World& world, IncidentCluster& cluster, const Nodes& nodes);

  /// Returns when the change is committed.
  client::MembersOutcome change(const client::MembersOptions& options);
  /// Asks each node once. True if one of them confirms the policy of `outcome` for the group.
  [[nodiscard]] bool is_confirmed(GroupId group, const client::MembersOutcome& outcome);
  /// Waits until all groups that the policy covers have confirmed it.
  void confirm(const client::MembersOutcome& outcome);

  /// Does not wait. The client forgets the entries that no demand protects.
  void cut_power(const Nodes& some);
  /// Does not wait either.
  void start(const Nodes& some);
  /// True if the demand of the group is committed, and on the disks of these nodes.
  [[nodiscard]] static bool have_demand(GroupId group, const Nodes& some);
  /// All groups serve, and have all entries that the client remembers.
  void check_logs();

  [[nodiscard]] DurabilityChecks& checks() { return checks_; }

 private:
  World& world_;
  IncidentCluster& cluster_;
  const Nodes& nodes_;
  DurabilityChecks checks_{world_};
};

}  // namespace sluice::sim
