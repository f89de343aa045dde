#include "engine/admin/members.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/client/statuses.h"

namespace sluice::admin {
namespace {

using Change = client::MembersOptions::Change;

/// A node that hangs delays each look by this time.
constexpr std::uint32_t kStatusMsMax = 2'000;

/// Only a removal changes a placed group, so no other change waits for its leader.
std::size_t count_awaited(const std::vector<client::NodeStatus>& nodes,
                          const client::MembersOutcome& members, bool removes) {
  std::vector<GroupId> groups = client::unsettled_groups(nodes, members);
  if (removes) return groups.size();
  const std::vector<GroupId> leaderless = client::leaderless_placed_groups(nodes);
  std::erase_if(groups, [&](GroupId id) { return std::ranges::binary_search(leaderless, id); });
  return groups.size();
}

}  // namespace

Task<Outcome<client::MembersOutcome>> ask_members(Cluster& cluster,
                                                  client::MembersOptions request) {
  client::MembersOutcome outcome = co_await cluster.members(request);
  if (outcome.code == Errc::kOk) co_return outcome;
  co_return cluster.failure(outcome, request.change != Change::kNone);
}

Task<std::vector<client::NodeStatus>> look_at_members(Cluster& cluster,
                                                      const client::MembersOutcome& members,
                                                      NodeId leaving) {
  std::vector<Task<client::NodeStatus>> questions;
  for (const client::Member& member : members.members) {
    // A node that leaves may lead until the last moment.
    if (member.state == client::Member::State::kRemoved && member.node != leaving) continue;
    questions.push_back(cluster.status(member.node, std::min(cluster.timeout_ms(), kStatusMsMax)));
  }
  std::vector<client::NodeStatus> nodes = co_await when_all(std::move(questions));
  std::erase_if(nodes, [](const client::NodeStatus& node) { return !node.reachable; });
  co_return nodes;
}

Task<Outcome<void>> change_members(Cluster& cluster, client::MembersOptions change) {
  const bool removes = change.change == Change::kRemove || change.change == Change::kReplace;
  const auto members = co_await ask_members(cluster, change);
  if (!members) co_return std::unexpected(members.error());
  Retry retry(cluster);
  std::size_t left = 0;
  do {
    const auto nodes = co_await look_at_members(cluster, *members, change.node);
    left = count_awaited(nodes, *members, removes);
    if (left == 0) co_return Outcome<void>();
  } while (co_await retry.again());
  co_return std::unexpected(
      Error{Errc::kTimeout,
            "the change is accepted, but " + std::to_string(left) +
                " groups have not made it yet: keep all nodes running, and repeat the call",
            /*unknown=*/true});
}

}  // namespace sluice::admin
