#include "engine/admin/groups.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/admin/members.h"
#include "engine/client/statuses.h"

namespace sluice::admin {
namespace {

/// A node that has not heard of a new group yet would refuse requests for it.
bool are_groups_ready(const std::vector<client::NodeStatus>& nodes,
                      const client::MembersOutcome& members, GroupId first) {
  const auto is_behind = [&](const auto& node) {
    return node.takes_part && node.members_revision < members.revision;
  };
  const std::vector<GroupId> unsettled = client::unsettled_groups(nodes, members);
  return std::ranges::none_of(nodes, is_behind) && (unsettled.empty() || unsettled.back() < first);
}

}  // namespace

Task<Outcome<GroupId>> create_groups(Cluster& cluster, NewGroups wanted) {
  const client::MembersOptions request{.change = client::MembersOptions::Change::kAddGroups,
                                       .token = wanted.token,
                                       .groups = wanted.count,
                                       .replicas = wanted.replicas,
                                       .name = wanted.name};
  const auto members = co_await ask_members(cluster, request);
  if (!members) co_return std::unexpected(members.error());
  const GroupId first = *members->first_created;
  Retry retry(cluster);
  do {
    const auto nodes = co_await look_at_members(cluster, *members);
    if (are_groups_ready(nodes, *members, first)) break;
  } while (co_await retry.again());
  co_return first;
}

Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group) {
  const client::TrimOutcome outcome = co_await cluster.delete_group(group);
  if (outcome.code != Errc::kOk) co_return cluster.failure(group, outcome.code, /*changes=*/true);
  co_return Outcome<void>();
}

Task<Outcome<GroupConfig>> config_of(Cluster& cluster, GroupId group) {
  const client::LogEndOptions question{.group = group, .with_config = true};
  client::LogEndOutcome end = co_await cluster.log_end(question);
  if (end.code != Errc::kOk) co_return cluster.failure(group, end.code);
  if (!end.config) co_return cluster.failure(group, Errc::kVersionInactive);
  co_return std::move(*end.config);
}

Task<Outcome<void>> set_owner(Cluster& cluster, GroupId group, GroupOwner owner) {
  const client::MembersOptions request{.change = client::MembersOptions::Change::kSetOwner,
                                       .group = group,
                                       .owner = std::move(owner)};
  const auto outcome = co_await ask_members(cluster, request);
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Outcome<void>();
}

}  // namespace sluice::admin
