#include "engine/client/statuses.h"

#include <algorithm>
#include <tuple>

namespace sluice::client {

bool knows_as_deleted(const NodeStatus& node, GroupId group) {
  const auto row = std::ranges::lower_bound(node.groups, group, {}, &GroupState::group);
  return row != node.groups.end() && row->group == group ? row->deleted
                                                         : group.value() < node.listed_below;
}

std::map<GroupId, Leader> leaders_of(const std::vector<NodeStatus>& nodes) {
  std::map<GroupId, Leader> leaders;
  for (const NodeStatus& node : nodes) {
    for (const GroupState& group : node.groups) {
      if (group.deleted) continue;
      Leader& leader = leaders[group.group];
      if (is_leader(group) && (leader.row == nullptr || group.term > leader.row->term))
        leader = {node.node, &group};
    }
  }
  return leaders;
}

void spread_deletions(std::vector<NodeStatus>& nodes) {
  for (NodeStatus& node : nodes) {
    for (GroupState& group : node.groups) {
      for (const NodeStatus& other : nodes) group.deleted |= knows_as_deleted(other, group.group);
    }
  }
}

std::vector<GroupState> merge_groups(std::vector<NodeStatus> nodes) {
  const auto rank = [](const GroupState& group) {
    return std::tuple(is_leader(group), group.commit_index, !group.elsewhere, group.term);
  };
  spread_deletions(nodes);
  std::map<GroupId, GroupState> best;
  for (const NodeStatus& node : nodes) {
    for (const GroupState& group : node.groups) {
      if (group.deleted) continue;
      GroupState& known = best.try_emplace(group.group, group).first->second;
      if (rank(group) > rank(known)) known = group;
    }
  }
  std::vector<GroupState> groups;
  for (const auto& [id, group] : best) groups.push_back(group);
  return groups;
}

std::vector<GroupId> unsettled_groups(const std::vector<NodeStatus>& nodes,
                                      const MembersOutcome& members) {
  std::vector<bool> settled(members.groups);
  for (const NodeStatus& node : nodes) {
    if (node.members_revision < members.revision) continue;
    auto row = node.groups.begin();
    for (std::uint32_t id = 0; id < members.groups; ++id) {
      const bool listed = row != node.groups.end() && row->group == GroupId(id);
      if (listed ? is_leader(*row) && row->members_settled : id < node.listed_below)
        settled[id] = true;
      if (listed) ++row;
    }
  }
  std::vector<GroupId> others;
  for (std::uint32_t id = 0; id < members.groups; ++id) {
    if (!settled[id]) others.emplace_back(id);
  }
  return others;
}

std::vector<GroupId> leaderless_placed_groups(const std::vector<NodeStatus>& nodes) {
  std::vector<GroupId> groups;
  for (const GroupState& group : merge_groups(nodes)) {
    if (group.placed && !is_leader(group)) groups.push_back(group.group);
  }
  return groups;
}

}  // namespace sluice::client
