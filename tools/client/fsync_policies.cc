#include "tools/client/fsync_policies.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/client/statuses.h"
#include "tools/cli/errors.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"
#include "tools/client/setting_text.h"

namespace sluice::tools {

std::string_view GroupPolicy::source_name() const {
  return source == Source::kGroup ? "group" : source == Source::kCluster ? "cluster" : "nodes";
}

FsyncPolicies::FsyncPolicies(const std::vector<client::NodeStatus>& nodes,
                             const std::vector<client::Member>& members) {
  using State = client::Member::State;
  std::vector<NodeId> voters;
  for (const client::NodeStatus& node : nodes) {
    const auto member = std::ranges::find(members, node.node, &client::Member::node);
    const State state = member != members.end() ? member->state
                        : members.empty()       ? State::kVoter
                                                : State::kRemoved;
    const std::optional<std::uint64_t> policy = policy_of(node);
    if (!policy || state == State::kRemoved) continue;
    nodes_[node.node] = *policy;
    if (state == State::kVoter) voters.push_back(node.node);
  }
  const auto count_in = [this](GroupId group, const std::vector<NodeId>& ids) {
    for (const NodeId id : ids) {
      if (const auto node = nodes_.find(id); node != nodes_.end())
        groups_[group].policy = std::max(groups_[group].policy, node->second);
    }
  };
  const Placement where(nodes, {});
  for (const client::GroupState& group : client::merge_groups(nodes)) {
    const auto report = where.reports().find(group.group);
    if (group.demands_always || group.always_by_cluster) {
      groups_[group.group].source =
          group.demands_always ? GroupPolicy::Source::kGroup : GroupPolicy::Source::kCluster;
    } else if (report == where.reports().end()) {
      count_in(group.group, voters);
    } else {
      count_in(group.group, report->second.voters);
      count_in(group.group, report->second.outgoing);
    }
  }
}

const GroupPolicy* FsyncPolicies::of(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

std::optional<std::uint64_t> FsyncPolicies::weakest() const {
  std::optional<std::uint64_t> weakest;
  for (const auto& [id, group] : groups_) weakest = std::max(weakest.value_or(0), group.policy);
  return weakest;
}

bool FsyncPolicies::has_demands() const {
  return std::ranges::any_of(
      groups_, [](const auto& one) { return one.second.source != GroupPolicy::Source::kNodes; });
}

std::vector<GroupId> FsyncPolicies::groups_with(std::uint64_t policy) const {
  std::vector<GroupId> ids;
  for (const auto& [id, group] : groups_) {
    if (group.policy == policy) ids.push_back(id);
  }
  return ids;
}

std::string FsyncPolicies::summary() const {
  const std::optional<std::uint64_t> policy = weakest();
  if (!policy) return "";
  const std::vector<GroupId> ids = groups_with(*policy);
  const auto is_other = [&](const auto& node) { return node.second != *policy; };
  const bool is_of_all = ids.size() == groups_.size();
  if (is_of_all && std::ranges::none_of(nodes_, is_other)) return "";
  return fmt::format("the weakest fsync policy that applies is {}, in {}", policy_text(*policy),
                     is_of_all ? "all groups" : groups_text(ids));
}

std::string FsyncPolicies::mix() const {
  std::map<std::uint64_t, std::vector<NodeId>> by_policy;
  for (const auto& [id, policy] : nodes_) by_policy[policy].push_back(id);
  if (by_policy.size() < 2) return "";
  std::string list;
  for (const auto& [policy, ids] : by_policy) {
    list += fmt::format("{}{} on node{} {}", list.empty() ? "" : "; ", policy_text(policy),
                        ids.size() == 1 ? "" : "s", nodes_text(ids));
  }
  return fmt::format(
      "the nodes have different fsync policies: {}. A group has the weakest one of its voters. "
      "'sluice config set fsync=POLICY' gives all nodes the same",
      list);
}

std::optional<std::uint64_t> policy_of(const client::NodeStatus& node) {
  if (!node.reachable || node.fsync_policy.empty()) return std::nullopt;
  try {
    return parse_setting_value(ClusterSetting::kFsync, node.fsync_policy);
  } catch (const UsageError&) {
    return kFsyncNever;
  }
}

std::string policy_text(std::uint64_t policy) {
  return setting_value_text(ClusterSetting::kFsync, policy);
}

}  // namespace sluice::tools
