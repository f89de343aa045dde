#include "engine/client/statuses.h"

#include <algorithm>
#include <tuple>

namespace sluice::client {

const GroupState* row_of(const NodeStatus& node, GroupId group) {
  const auto row = std::ranges::lower_bound(node.groups, group, {}, &GroupState::group);
  return row != node.groups.end() && row->group == group ? &*row : nullptr;
}

bool knows_as_deleted(const NodeStatus& node, GroupId group) {
  const GroupState* const row = row_of(node, group);
  return row != nullptr ? row->deleted : group.value() < node.listed_below;
}

std::map<GroupId, Leader> leaders_of(const std::vector<NodeStatus>& nodes) {
  std::map<GroupId, Leader> leaders;
  for (const NodeStatus& node : nodes) {
    for (const GroupState& group : node.groups) {
      if (group.deleted) continue;
      Leader& leader = leaders[group.group];
      leader.is_dormant |= is_dormant(group);
      if (is_leader(group) && (leader.row == nullptr || group.term > leader.row->term))
        leader = {node.node, &group, leader.is_dormant};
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

std::vector<GroupState> merge_groups(const std::vector<NodeStatus>& nodes) {
  const auto rank = [](const GroupState& group) {
    return std::tuple(is_leader(group), group.commit_index, !group.elsewhere, is_dormant(group),
                      group.term);
  };
  std::map<GroupId, const GroupState*> best;
  for (const NodeStatus& node : nodes) {
    for (const GroupState& group : node.groups) {
      const GroupState*& known = best.try_emplace(group.group, &group).first->second;
      if (rank(group) > rank(*known)) known = &group;
    }
  }
  std::vector<GroupState> groups;
  for (const auto& each : best) {
    const auto knows = [&](const NodeStatus& node) { return knows_as_deleted(node, each.first); };
    if (std::ranges::none_of(nodes, knows)) groups.push_back(*each.second);
  }
  return groups;
}

std::vector<GroupId> unsettled_groups(const std::vector<NodeStatus>& nodes,
                                      const MembersOutcome& members, GroupId first) {
  constexpr std::size_t kUnlistedMax = 1u << 22;  // most numbers of a cluster can be deleted ones
  const NodeStatus* fullest = nullptr;
  for (const NodeStatus& node : nodes) {
    if (node.members_revision < members.revision) continue;
    if (fullest == nullptr || node.listed_below > fullest->listed_below) fullest = &node;
  }
  std::vector<GroupId> others;
  const auto check = [&](GroupId id) {
    const auto has_settled = [&](const NodeStatus& node) {
      if (node.members_revision < members.revision) return false;
      const GroupState* const row = row_of(node, id);
      if (row == nullptr) return id.value() < node.listed_below;
      return (is_leader(*row) || is_dormant(*row)) && row->members_settled;
    };
    if (std::ranges::none_of(nodes, has_settled)) others.push_back(id);
  };
  const std::uint32_t listed =
      fullest == nullptr ? 0 : std::min(fullest->listed_below, members.groups);
  for (std::size_t i = 0; fullest != nullptr && i < fullest->groups.size(); ++i) {
    const GroupId id = fullest->groups[i].group;
    if (id >= first && id.value() < listed) check(id);
  }
  for (std::uint32_t id = std::max(listed, first.value());
       id < members.groups && others.size() < kUnlistedMax; ++id)
    check(GroupId(id));
  return others;
}

std::vector<GroupId> leaderless_placed_groups(const std::vector<NodeStatus>& nodes) {
  std::vector<GroupId> groups;
  for (const GroupState& group : merge_groups(nodes)) {
    if (group.placed && !is_leader(group) && !is_dormant(group)) groups.push_back(group.group);
  }
  return groups;
}

}  // namespace sluice::client
