// Automatic membership: the next change of the cluster's members (README.md, "Automatic
// membership").
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "engine/catalogue/catalogue.h"
#include "engine/raft/configuration.h"
#include "wire/group_report.h"

namespace sluice::placement {

using NodeSet = std::set<NodeId>;

/// How far the groups have followed one catalogue, as far as one node knows.
struct GroupSurvey {
  /// For a group with a copy on this node: its committed configuration, and its newest one.
  void add(const raft::Configuration& group, const std::vector<NodeId>& cluster_voters);
  void add(const GroupReport& report, const std::vector<NodeId>& cluster_voters);
  void add(const GroupSurvey& other);

  NodeSet needed{};        // they vote in some group, or have a part in a placed one
  NodeSet late{};          // voters of the cluster that an unplaced group does not count yet
  bool is_settled = true;  // all unplaced groups have the cluster's voters, and no others
  bool knows_all = true;   // false: a group may need further nodes
};

/// What the leader of group 0 sees of the members.
struct ClusterFacts {
  std::map<NodeId, std::uint64_t> absent_ns{};  // for how long
  /// For how long nodes have been unable to copy logs: their disks are full, or they tell nothing.
  std::map<NodeId, std::uint64_t> unable_ns{};
  NodeSet listening{};  // they run a listener
  GroupSurvey groups{};
};

struct MembershipPolicy {
  std::uint32_t voters = 3;
  std::uint64_t replace_after_ns = 0;
};

struct MembershipPlan {
  NodeSet dead{};  // the planner moves their placed groups away
  std::optional<catalogue::Change> change{};
  std::string reason{};  // the change and its cause, for people
};

/// True if so many members are absent that the network is the likelier cause.
[[nodiscard]] bool is_paused(const catalogue::Catalogue& members, const NodeSet& absent);

/// Plans at most one change. `facts.groups` must be about this catalogue.
[[nodiscard]] MembershipPlan plan_membership(const catalogue::Catalogue& members,
                                             const ClusterFacts& facts, MembershipPolicy policy);

}  // namespace sluice::placement
