// Finds, opens and names groups (groups.h).
#include "wire/group_names.h"

#include <optional>
#include <utility>

#include "engine/admin/groups.h"

namespace sluice::admin {
namespace {

/// Every user may ask, but only an admin may create. Without `replicas` it creates nothing.
Task<Outcome<GroupId>> look_up(Cluster& cluster, const std::string& name,
                               std::optional<std::uint32_t> replicas) {
  const client::MembersOptions question{.name = name};
  const client::MembersOutcome members = co_await cluster.members(question);
  if (members.code != Errc::kOk) co_return cluster.failure(members);
  if (const auto group = group_named(members.names, name)) co_return *group;
  if (!replicas) {
    co_return refusal(
        Errc::kUnknownGroup,
        "no group has the name " + name + " (sluice group create --name " + name + " makes one)");
  }
  const NewGroups wanted{.replicas = *replicas, .name = name};
  co_return co_await create_groups(cluster, wanted);
}

/// For a moment, a deleted group still has its name, and a new one is not on all nodes.
Task<Outcome<GroupId>> find_live(Cluster& cluster, std::string name,
                                 std::optional<std::uint32_t> replicas) {
  if (!is_group_name(name)) co_return refusal(Errc::kInvalidRequest, kGroupNameRule);
  for (Retry retry(cluster);;) {
    const Outcome<GroupId> group = co_await look_up(cluster, name, replicas);
    if (!group) co_return group;
    const client::LogEndOutcome end = co_await cluster.log_end(*group);
    cluster.note_name(*group, name);
    if (end.code != Errc::kUnknownGroup) co_return group;
    if (!co_await retry.again()) co_return cluster.failure(*group, end.code);
  }
}

}  // namespace

Task<Outcome<GroupId>> find_group(Cluster& cluster, std::string name) {
  return find_live(cluster, std::move(name), std::nullopt);
}

Task<Outcome<GroupId>> open_group(Cluster& cluster, std::string name, std::uint32_t replicas) {
  return find_live(cluster, std::move(name), replicas);
}

Task<Outcome<void>> set_name(Cluster& cluster, GroupId group, std::string name) {
  // The catalogue would give a name to a group that is deleted.
  const client::LogEndOutcome end = co_await cluster.log_end(group);
  if (end.code == Errc::kUnknownGroup) co_return cluster.failure(group, end.code);
  const client::MembersOptions request{
      .change = client::MembersOptions::Change::kSetName, .group = group, .name = std::move(name)};
  const client::MembersOutcome outcome = co_await cluster.members(request);
  if (outcome.code != Errc::kOk) co_return cluster.failure(outcome, /*changes=*/true);
  co_return Outcome<void>();
}

}  // namespace sluice::admin
