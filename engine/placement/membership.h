// Automatic membership: the next change of the cluster's members (README.md, "Automatic
// membership").
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "engine/catalogue/catalogue.h"
#include "engine/placement/machines.h"
#include "engine/raft/configuration.h"
#include "wire/group_report.h"

namespace sluice::placement {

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
  NodeSet voting{};        // in some group
};

/// What the leader of group 0 sees of the members.
struct ClusterFacts {
  std::map<NodeId, std::uint64_t> absent_ns{};  // for how long
  /// For how long nodes have lacked Fitness::may_grow.
  std::map<NodeId, std::uint64_t> unable_ns{};
  std::map<NodeId, std::uint64_t> hung_ns{};  // for how long their disks hang
  NodeSet newcomers{};                        // they have joined, and are not ready yet
  bool awaits_relief = false;                 // some node does
  NodeSet ailing{};                           // they lack Fitness::may_lead
  NodeSet listening{};                        // they run a listener
  GroupSurvey groups{};
  NodeSet idle{};  // see is_paused()
  /// For absent nodes that have been in_zone_outage(): the time since they were.
  std::map<NodeId, std::uint64_t> since_outage_ns{};
};

struct MembershipPolicy {
  /// While a node waits to be ready or to stop, this takes the place of `replace_after_ns` for
  /// votes and replicas. A connection that broke is back sooner.
  static constexpr std::uint64_t kAbsentForNewcomerNs = 1'000'000'000;

  std::uint32_t voters = 3;
  std::uint64_t replace_after_ns = 0;
};

struct MembershipPlan {
  NodeSet dead{};     // they are absent for replace-after
  NodeSet vacated{};  // their votes and placed groups go to other nodes; the dead ones too
  std::optional<catalogue::Change> change{};
  std::string reason{};  // the change and its cause, for people
};

/// Plans at most one change. `facts.groups` must be about this catalogue.
[[nodiscard]] MembershipPlan plan_membership(const catalogue::Catalogue& members,
                                             const ClusterFacts& facts, MembershipPolicy policy);

}  // namespace sluice::placement
