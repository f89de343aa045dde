// What the groups of a cluster really rest on, from the Raft state of its running nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/incident_cluster.h"

namespace sluice::sim {

/// Returns the running copy that knows most, or nullptr.
[[nodiscard]] const raft::Raft* newest_copy(const IncidentCluster::Nodes& nodes, GroupId group);

/// Returns an empty string if all members run, `voters` of them vote, and each of `groups` has all
/// its voters, in as many zones as possible. Otherwise what is missing. A placed group has three.
[[nodiscard]] std::string redundancy_problem(const IncidentCluster::Nodes& nodes,
                                             const client::MembersOutcome& members,
                                             std::uint32_t groups, std::size_t voters);

/// The newest committed configuration of each group, also while its nodes are down.
class Quorums {
 public:
  void look(const IncidentCluster::Nodes& nodes, std::uint32_t groups);

  /// Returns an empty string if each group has a majority without `gone`.
  [[nodiscard]] std::string problem_without(const std::set<NodeId>& gone) const;
  [[nodiscard]] bool have_voter(NodeId node) const;
  /// Rises with each change of a group's members.
  [[nodiscard]] std::uint64_t changes() const;

 private:
  std::vector<raft::ConfigurationAt> committed_;  // by group
};

}  // namespace sluice::sim
