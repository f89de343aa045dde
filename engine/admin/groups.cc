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

/// Such a row would look like an empty log.
bool is_unheard(const client::GroupState& row) { return row.elsewhere && row.term == Term{}; }

std::string why_not_transferred(Errc code, NodeId to) {
  const std::string node = to == kNoNode ? "another node" : "node " + std::to_string(to.value());
  if (code == Errc::kTimeout) return node + " did not take over in time";
  if (code == Errc::kInvalidRequest) return node + " is not a voting member";
  if (code != Errc::kOverloaded) return {};
  return to == kNoNode ? "no other node can take over: all are down, stopping or behind"
                       : node + " cannot take over: it is down, stopping or behind";
}

}  // namespace

Task<Outcome<GroupId>> create_groups(Cluster& cluster, NewGroups wanted) {
  const auto added = co_await add_groups(cluster, std::move(wanted));
  if (!added) co_return std::unexpected(added.error());
  const GroupId first = *added->first_created;
  co_await await_groups(cluster, *added, first);
  co_return first;
}

Task<Outcome<client::MembersOutcome>> add_groups(Cluster& cluster, NewGroups wanted) {
  return ask_members(cluster, {.change = client::MembersOptions::Change::kAddGroups,
                               .token = wanted.token,
                               .groups = wanted.count,
                               .replicas = wanted.replicas,
                               .name = std::move(wanted.name)});
}

Task<bool> await_groups(Cluster& cluster, client::MembersOutcome added, GroupId first) {
  Retry retry(cluster);
  do {
    const auto nodes = co_await look_at_members(cluster, added);
    if (are_groups_ready(nodes, added, first)) co_return true;
  } while (co_await retry.again());
  co_return false;
}

Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group) {
  const client::TrimOutcome outcome = co_await cluster.delete_group(group);
  if (outcome.code != Errc::kOk) co_return cluster.failure(group, outcome.code, /*changes=*/true);
  co_return Outcome<void>();
}

Task<bool> is_missing(Cluster& cluster, GroupId group) {
  const std::uint32_t timeout_ms = std::min(cluster.timeout_ms(), 2000u);
  const client::MembersOutcome members = co_await cluster.members();
  std::vector<Task<Read>> reads;
  for (const NodeId node : voters_in(members))
    reads.push_back(cluster.read(
        {.group = group, .count_max = 1, .node = node, .level = client::ReadLevel::kCommitted},
        timeout_ms));
  const std::vector<Read> answers = co_await when_all(std::move(reads));
  co_return 2 * std::ranges::count(answers, Errc::kUnknownGroup, &Read::code) > std::ssize(answers);
}

Task<Outcome<std::vector<client::GroupState>>> list_groups(Cluster& cluster) {
  const auto members = co_await ask_members(cluster);
  if (!members) co_return std::unexpected(members.error());
  // The list of a node that is behind lacks the newest groups.
  const auto is_current = [&](const auto& of) { return of.members_revision >= members->revision; };
  std::string silent;
  Retry retry(cluster);
  do {
    const auto nodes = co_await look_at_members(cluster, *members);
    silent = "the cluster";
    if (std::ranges::any_of(nodes, is_current)) {
      std::vector<client::GroupState> groups = client::merge_groups(nodes);
      const auto unheard = std::ranges::find_if(groups, is_unheard);
      if (unheard == groups.end()) co_return groups;
      silent = name_of(unheard->group);
    }
  } while (co_await retry.again());
  co_return cluster.failure(silent, Errc::kUnreachable);
}

Task<Outcome<void>> place_group(Cluster& cluster, GroupId group, Place place) {
  return change_group(cluster, {.change = client::MembersOptions::Change::kPlace,
                                .nodes = std::move(place.nodes),
                                .replicas = place.replicas,
                                .group = group,
                                .pinned = place.pinned});
}

Task<Outcome<NodeId>> transfer_leader(Cluster& cluster, client::TransferOptions transfer) {
  const client::TransferOutcome outcome = co_await cluster.transfer(transfer);
  if (outcome.code == Errc::kOk) co_return outcome.leader;
  auto failed = cluster.failure(transfer.group, outcome.code, /*changes=*/true);
  if (const std::string why = why_not_transferred(outcome.code, transfer.to); !why.empty()) {
    failed.error().message = name_of(transfer.group) + ": " + why;
  }
  co_return failed;
}

Task<Outcome<void>> change_group(Cluster& cluster, client::MembersOptions request) {
  const client::MembersOutcome outcome = co_await cluster.members(request);
  if (outcome.code == Errc::kOk) co_return Outcome<void>();
  auto failed = cluster.failure(request.group, outcome.code, /*changes=*/true);
  if (!outcome.message.empty() && !failed.error().unknown) {
    failed.error().message = cluster.name_of(request.group) + ": " + outcome.message;
  }
  co_return failed;
}

}  // namespace sluice::admin
