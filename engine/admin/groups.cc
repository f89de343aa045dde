#include "engine/admin/groups.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/admin/members.h"
#include "engine/client/statuses.h"
#include "wire/writers.h"

namespace sluice::admin {
namespace {

/// A node that has not heard of a new group yet would refuse requests for it.
bool are_groups_ready(const std::vector<client::NodeStatus>& nodes,
                      const client::MembersOutcome& members, GroupId first) {
  const auto is_behind = [&](const auto& node) {
    return node.takes_part && node.members_revision < members.revision;
  };
  return std::ranges::none_of(nodes, is_behind) &&
         client::unsettled_groups(nodes, members, first).empty();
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
  const bool is_named = !wanted.name.empty();
  const auto added = co_await add_groups(cluster, std::move(wanted));
  if (!added) co_return std::unexpected(added.error());
  const GroupId first = *added->first_created;
  // The keeper of the names has waited for its group.
  if (!is_named || added->has_all_names) co_await await_groups(cluster, *added, first);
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
  const Retry retry(cluster);
  const client::GroupSelection selection = created_groups(added, first);
  for (const std::uint64_t began_ms = cluster.now_ms();;) {
    const auto nodes = co_await look_at_members(cluster, added, kNoNode, selection);
    if (are_groups_ready(nodes, added, first)) co_return true;
    if (retry.is_over()) co_return false;
    // A first election usually ends sooner than the usual pause.
    const std::uint64_t pause_ms = std::min(2 + (cluster.now_ms() - began_ms) / 4, Retry::kPauseMs);
    if (!co_await cluster.sleep(pause_ms)) co_return false;
  }
}

Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group) {
  return delete_group(cluster, group, kNoWriter);
}

Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group, Sequence writer) {
  const client::FencedTrimOptions deletion{.group = group, .writer = writer};
  const client::TrimOutcome outcome = co_await cluster.trim_fenced(deletion);
  if (outcome.code == Errc::kFenced) co_return fenced_out(cluster, group, writer);
  if (outcome.code != Errc::kOk) co_return cluster.failure(group, outcome.code, /*changes=*/true);
  co_return Outcome<void>();
}

Task<Outcome<Index>> trim(Cluster& cluster, GroupId group, Index first, Sequence writer) {
  const client::FencedTrimOptions wanted{.group = group, .first = first, .writer = writer};
  const client::TrimOutcome outcome = co_await cluster.trim_fenced(wanted);
  if (outcome.code == Errc::kOk) co_return outcome.first_index;
  if (outcome.code == Errc::kFenced) co_return fenced_out(cluster, group, writer);
  // The client sends a trim again, and reports only what the last try met.
  const bool unknown = cluster.failure(group, outcome.code).error().is_temporary();
  co_return cluster.failed_change(group, outcome.code, unknown);
}

std::unexpected<Error> fenced_out(const Cluster& cluster, GroupId group, Sequence writer) {
  const char* const why =
      writer != kNoWriter
          ? ": another writer has taken over, or the log was restored or recovered"
          : ": it has been acquired, so only its writer changes it, or a command with --token "
            "or --force";
  return refusal(Errc::kFenced, cluster.name_of(group) + why);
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
  if (2 * std::ranges::count(answers, Errc::kUnknownGroup, &Read::code) > std::ssize(answers))
    co_return true;
  if (!members.settings.contains(ClusterSetting::kArchive)) co_return false;
  co_return co_await is_deleted_on_a_node(cluster, group);
}

Task<bool> is_deleted_on_a_node(Cluster& cluster, GroupId group) {
  const std::uint32_t timeout_ms = std::min(cluster.timeout_ms(), 2000u);
  const client::MembersOutcome members = co_await cluster.members();
  const auto selection = client::GroupSelection::named({group});
  std::vector<Task<client::NodeStatus>> questions;
  for (const client::Member& member : members.members) {
    if (member.state != client::Member::State::kRemoved)
      questions.push_back(cluster.status(member.node, timeout_ms, selection));
  }
  const std::vector<client::NodeStatus> nodes = co_await when_all(std::move(questions));
  co_return std::ranges::any_of(nodes, [group](const client::NodeStatus& node) {
    const client::GroupState* const row = client::row_of(node, group);
    return row != nullptr && row->deleted;
  });
}

Task<Outcome<std::vector<client::GroupState>>> list_groups(Cluster& cluster) {
  const auto members = co_await ask_members(cluster);
  if (!members) co_return std::unexpected(members.error());
  // The list of a node that is behind lacks the newest groups.
  const auto is_current = [&](const auto& of) { return of.members_revision >= members->revision; };
  std::string silent;
  Retry retry(cluster);
  do {
    const client::GroupSelection all;
    const auto nodes = co_await look_at_members(cluster, *members, kNoNode, all);
    silent = "the cluster";
    if (std::ranges::any_of(nodes, is_current)) {
      std::vector<client::GroupState> groups = client::merge_groups(nodes);
      std::erase_if(groups, client::is_spare);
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
