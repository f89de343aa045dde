// What the statuses of several nodes say together.
#pragma once

#include <map>
#include <vector>

#include "engine/client/client.h"

namespace sluice::client {

[[nodiscard]] inline bool is_leader(const GroupState& group) { return group.role == 3; }

[[nodiscard]] bool knows_as_deleted(const NodeStatus& node, GroupId group);

/// The node that leads a group in the newest term, by its own word.
struct Leader {
  NodeId node;
  const GroupState* row = nullptr;  // null: nobody leads the group
};
/// It has all groups that are not deleted. `nodes` must outlive the result.
[[nodiscard]] std::map<GroupId, Leader> leaders_of(const std::vector<NodeStatus>& nodes);

/// Marks a group as deleted in every status if one node knows of the deletion, which is permanent.
void spread_deletions(std::vector<NodeStatus>& nodes);

/// Returns the groups that are not deleted, in order. The state of a group is that of its leader,
/// or else that of the node with the most committed entries.
[[nodiscard]] std::vector<GroupState> merge_groups(std::vector<NodeStatus> nodes);

/// Returns the groups that do not have these members yet. Until they have, they may need the nodes
/// that were removed.
[[nodiscard]] std::vector<GroupId> unsettled_groups(const std::vector<NodeStatus>& nodes,
                                                    const MembersOutcome& members);

/// Returns the placed groups that none of these nodes leads, in order.
[[nodiscard]] std::vector<GroupId> leaderless_placed_groups(const std::vector<NodeStatus>& nodes);

}  // namespace sluice::client
