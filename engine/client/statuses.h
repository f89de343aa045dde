// What the statuses of several nodes say together.
#pragma once

#include <map>
#include <vector>

#include "engine/client/client.h"

namespace sluice::client {

[[nodiscard]] inline bool is_leader(const GroupState& group) { return group.role == 3; }

/// It rests without a leader, and its whole log is committed. The next request elects one.
[[nodiscard]] inline bool is_dormant(const GroupState& group) {
  return group.at_rest && group.leader == kNoNode && !group.elsewhere && !group.deleted;
}

/// Returns nullptr if the status has no row for the group.
[[nodiscard]] const GroupState* row_of(const NodeStatus& node, GroupId group);

[[nodiscard]] bool knows_as_deleted(const NodeStatus& node, GroupId group);

/// The node that leads a group in the newest term, by its own word.
struct Leader {
  NodeId node;
  const GroupState* row = nullptr;  // null: nobody leads the group
  bool is_dormant = false;          // on some node

  [[nodiscard]] bool is_served() const { return row != nullptr || is_dormant; }
};
/// It has all groups that are not deleted. `nodes` must outlive the result.
[[nodiscard]] std::map<GroupId, Leader> leaders_of(const std::vector<NodeStatus>& nodes);

/// Marks a group as deleted in every status if one node knows of the deletion, which is permanent.
void spread_deletions(std::vector<NodeStatus>& nodes);

/// Returns the groups that are not deleted, in order. The state of a group is that of its leader,
/// or else that of the node with the most committed entries.
[[nodiscard]] std::vector<GroupState> merge_groups(const std::vector<NodeStatus>& nodes);

/// Returns the groups from `first` on that do not have these members yet. Until they have, they may
/// need the nodes that were removed.
[[nodiscard]] std::vector<GroupId> unsettled_groups(const std::vector<NodeStatus>& nodes,
                                                    const MembersOutcome& members,
                                                    GroupId first = {});

/// Returns the placed groups that none of these nodes leads, in order.
[[nodiscard]] std::vector<GroupId> leaderless_placed_groups(const std::vector<NodeStatus>& nodes);

/// Lists leave such a group out: it only waits for a name.
[[nodiscard]] inline bool is_spare(const GroupState& row) {
  return row.owner.kind == GroupOwner::Kind::kSpare && row.name.empty();
}

}  // namespace sluice::client
