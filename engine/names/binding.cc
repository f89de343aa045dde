#include "engine/names/binding.h"

#include <utility>

namespace sluice::names {

Task<Outcome<std::optional<GroupConfig>>> read_config(admin::Cluster& cluster, const Host& host,
                                                      GroupId group) {
  const client::LogEndOptions question{.group = group, .with_config = true};
  for (admin::Retry retry(cluster); !host.is_deleted(group);) {
    client::LogEndOutcome end = co_await cluster.log_end(question);
    if (end.code == Errc::kOk) co_return end.config.value_or(GroupConfig());
    if (end.code != Errc::kUnknownGroup) co_return cluster.failure(group, end.code);
    co_await host.inquire(group);
    const bool goes_on = co_await retry.again();
    if (!goes_on) co_return cluster.failure(group, Errc::kTimeout);
  }
  co_return std::optional<GroupConfig>();
}

Task<Outcome<std::optional<std::string>>> bind(admin::Cluster& cluster, const Host& host,
                                               GroupId group, Naming naming, Bind how) {
  client::MembersOptions offer{.change = client::MembersOptions::Change::kBindName,
                               .group = group,
                               .name = naming.name,
                               .only_first = how == Bind::kVersion,
                               .name_version = naming.version};
  if (how == Bind::kSpare) offer.owner.kind = GroupOwner::Kind::kSpare;
  for (admin::Retry retry(cluster); !host.is_deleted(group);) {
    const client::MembersOutcome outcome = co_await cluster.members(offer);
    if (outcome.code == Errc::kOk) co_return std::optional(std::move(naming.name));
    if (outcome.code == Errc::kFenced) {
      // The refusal rests on a record that may never commit.
      const auto config = co_await read_config(cluster, host, group);
      if (!config) co_return std::unexpected(config.error());
      if (!*config) break;
      const GroupConfig& now = **config;
      if (now.name_version >= naming.version || (how == Bind::kVersion && now.name != naming.name))
        co_return std::optional(now.name);
    } else if (outcome.code != Errc::kUnknownGroup) {
      co_return cluster.failure(group, outcome.code, /*changes=*/true);
    } else {
      co_await host.inquire(group);
    }
    const bool goes_on = co_await retry.again();
    if (!goes_on) co_return cluster.failure(group, Errc::kTimeout, /*changes=*/true);
  }
  co_return std::optional<std::string>();
}

}  // namespace sluice::names
