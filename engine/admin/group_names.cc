// Finds, opens, names and lists groups (groups.h).
#include "wire/group_names.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/admin/groups.h"

namespace sluice::admin {
namespace {

using Change = client::MembersOptions::Change;

/// Every user may ask, but not every one may create. Without `replicas` it creates nothing.
Task<Outcome<GroupId>> look_up(Cluster& cluster, std::string name,
                               std::optional<std::uint32_t> replicas, GroupId doubted) {
  if (!is_group_name(name)) co_return refusal(Errc::kInvalidRequest, kGroupNameRule);
  const client::MembersOptions question{.group = doubted, .name = name};
  const client::MembersOutcome members = co_await cluster.members(question);
  if (members.code != Errc::kOk) co_return cluster.failure(members);
  if (const auto group = group_named(members.names, name)) co_return *group;
  if (!replicas) {
    co_return refusal(Errc::kUnknownGroup, "no group has the name " + name +
                                               " (sluice group create --name " + name +
                                               " makes one), or the user has no right on it");
  }
  const NewGroups wanted{.replicas = *replicas, .name = name};
  co_return co_await create_groups(cluster, wanted);
}

/// The group has the last word: for a moment, the directory can name one that is deleted or
/// renamed.
Task<Outcome<GroupId>> find_live(Cluster& cluster, std::string name,
                                 std::optional<std::uint32_t> replicas) {
  GroupId doubted;
  for (Retry retry(cluster);;) {
    const Outcome<GroupId> group = co_await look_up(cluster, name, replicas, doubted);
    if (!group) co_return group;
    const client::LogEndOptions question{.group = *group, .with_config = true};
    const client::LogEndOutcome end = co_await cluster.log_end(question);
    cluster.note_name(*group, name);
    // A group that has lost its name, or whose name is in the catalogue, needs a second lookup.
    const bool denies = end.config && end.config->name != name &&
                        (end.config->name_version != 0 || doubted != *group);
    if (end.code != Errc::kUnknownGroup && !denies) co_return group;
    if (std::exchange(doubted, *group) == GroupId(0)) continue;
    const bool goes_on = co_await retry.again();
    if (!goes_on) co_return cluster.failure(*group, Errc::kUnknownGroup);
  }
}

}  // namespace

Task<Outcome<GroupId>> find_group(Cluster& cluster, std::string name) {
  return find_live(cluster, std::move(name), std::nullopt);
}

Task<Outcome<GroupId>> look_up_name(Cluster& cluster, std::string name) {
  return look_up(cluster, std::move(name), std::nullopt, GroupId(0));
}

Task<Outcome<GroupId>> open_group(Cluster& cluster, std::string name, std::uint32_t replicas) {
  return find_live(cluster, std::move(name), replicas);
}

Task<Outcome<void>> set_name(Cluster& cluster, GroupId group, std::string name) {
  // The catalogue would give a name to a group that is deleted.
  const client::LogEndOutcome end = co_await cluster.log_end(group);
  if (end.code == Errc::kUnknownGroup) co_return cluster.failure(group, end.code);
  const client::MembersOptions request{
      .change = Change::kSetName, .group = group, .name = std::move(name)};
  const client::MembersOutcome outcome = co_await cluster.members(request);
  if (outcome.code != Errc::kOk) co_return cluster.failure(outcome, /*changes=*/true);
  co_return Outcome<void>();
}

Task<Outcome<void>> delete_named(Cluster& cluster, std::string name) {
  const Outcome<GroupId> group = co_await find_group(cluster, name);
  if (!group && group.error().code == Errc::kInvalidRequest && is_group_name(name)) {
    const client::MembersOptions request{.change = Change::kForgetName, .name = name};
    const client::MembersOutcome outcome = co_await cluster.members(request);
    if (outcome.code != Errc::kOk) co_return cluster.failure(outcome, /*changes=*/true);
    co_return Outcome<void>();
  }
  if (!group) co_return std::unexpected(group.error());
  Outcome<void> deleted = co_await delete_group(cluster, *group);
  if (!deleted) co_return deleted;
  // Until the leader of group 0 has heard of it, the name is listed, and counts against a limit.
  constexpr std::uint64_t kPauseMs = 2;
  Retry retry(cluster, cluster.timeout_ms(), kPauseMs);
  for (bool goes_on = true; goes_on;) {
    const Outcome<GroupId> now = co_await look_up_name(cluster, name);
    if (!now || *now != *group) break;
    goes_on = co_await retry.again();
  }
  co_return deleted;
}

Task<Outcome<std::vector<client::NamedGroup>>> list_names(Cluster& cluster, std::string prefix,
                                                          std::string after,
                                                          std::uint32_t count_max) {
  std::vector<client::NamedGroup> found;
  client::MembersOptions question{
      .change = Change::kListNames, .groups = count_max, .name = prefix, .after = std::move(after)};
  for (;;) {
    client::MembersOutcome page = co_await cluster.members(question);
    if (page.code != Errc::kOk) co_return cluster.failure(page);
    const auto before = std::ssize(found);
    for (auto& [group, name] : page.names) {
      if (name.starts_with(prefix) && name > question.after)
        found.push_back({std::move(name), group});
    }
    std::ranges::sort(found.begin() + before, found.end(), {}, &client::NamedGroup::name);
    const bool has_enough = count_max != 0 && found.size() >= count_max;
    if (has_enough) found.resize(count_max);
    if (has_enough || !page.has_more_names || std::ssize(found) == before) co_return found;
    question.after = found.back().name;
  }
}

Task<Outcome<GroupNames>> all_names(Cluster& cluster, const client::MembersOutcome& members) {
  if (members.has_all_names) co_return members.names;
  const std::string everything;
  auto listed = co_await list_names(cluster, everything, everything, 0);
  if (!listed) co_return std::unexpected(listed.error());
  GroupNames names;
  for (client::NamedGroup& named : *listed) names[named.group] = std::move(named.name);
  co_return names;
}

}  // namespace sluice::admin
