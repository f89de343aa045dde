#include "engine/group/claims.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace sluice::group {

GroupBounds bounds_of(std::vector<GroupId> groups) {
  std::ranges::sort(groups);
  GroupBounds bounds;
  for (const GroupId group : groups) {
    const std::uint32_t end = group.value() + 1;
    if (end == 0) break;  // no cluster has this group
    if (bounds.empty() || bounds.back() < group.value()) {
      bounds.push_back(group.value());
      bounds.push_back(end);
    }
    bounds.back() = end;
  }
  return bounds;
}

bool are_bounds(std::span<const std::uint32_t> numbers) {
  return numbers.size() % 2 == 0 &&
         std::ranges::adjacent_find(numbers, std::greater_equal()) == numbers.end();
}

void Claims::set(NodeId node, GroupBounds groups) {
  if (groups == of(node)) return;
  ++revision_;
  if (groups.empty()) {
    claims_.erase(node);
  } else {
    claims_[node] = std::move(groups);
  }
}

const GroupBounds& Claims::of(NodeId node) const {
  static const GroupBounds kNone;
  const auto claim = claims_.find(node);
  return claim != claims_.end() ? claim->second : kNone;
}

bool Claims::has(NodeId node, GroupId group) const {
  const GroupBounds& bounds = of(node);
  return (std::ranges::upper_bound(bounds, group.value()) - bounds.begin()) % 2 == 1;
}

bool Claims::has_any(GroupId group) const {
  return std::ranges::any_of(claims_, [&](const auto& claim) { return has(claim.first, group); });
}

bool Claims::shuns(NodeId node, GroupId group) const {
  return !has(node, group) &&
         std::ranges::any_of(claims_, [&](const auto& claim) { return has(claim.first, group); });
}

bool Claims::shuns(NodeId node, const Group& group) const {
  const raft::Configuration& now = group.raft.configuration().configuration;
  if (!now.is_placed()) return shuns(node, group.id);
  return !has(node, group.id) &&
         std::ranges::any_of(now.voters, [&](NodeId voter) { return has(voter, group.id); });
}

std::optional<Members> Claims::claimants(GroupId group, const Members& all) const {
  if (empty()) return std::nullopt;
  Members some = all;
  std::erase_if(some.voters, [&](NodeId node) {
    return !has(node, group) || std::ranges::find(all.expired, node) != all.expired.end();
  });
  if (some.voters.empty()) return std::nullopt;
  return some;
}

/// The usual node stays preferred if it can, so that the loss of one claimant moves no other group.
NodeId Claims::preferred_node(GroupId group, const Members& all) const {
  const NodeId usual = group::preferred_node(group, all);
  if (!shuns(usual, group)) return usual;
  const auto some = claimants(group, all);
  return some ? group::preferred_node(group, *some) : usual;
}

NodeId Claims::first_leader(GroupId group, const Members& all) const {
  std::optional<Members> some = claimants(group, all);
  if (!some) {
    some = all;
    const auto has_listener = [this](NodeId node) { return !of(node).empty(); };
    const bool needs_listener = std::ranges::any_of(all.voters, has_listener);
    std::erase_if(some->voters, [&](NodeId node) {
      return (needs_listener && !has_listener(node)) ||
             std::ranges::find(all.expired, node) != all.expired.end();
    });
  }
  if (some->voters.empty()) return kNoNode;
  const NodeId usual = group::preferred_node(group, all);
  return std::ranges::binary_search(some->voters, usual) ? usual
                                                         : group::preferred_node(group, *some);
}

Result<void> Claims::hand_over(Group& group, const Members& all) const {
  const auto some = claimants(group.id, all);
  return group::hand_over(group, some ? *some : all);
}

}  // namespace sluice::group
