#include "engine/admin/standbys.h"

#include <utility>

namespace sluice::admin {

Task<Outcome<std::vector<Standby>>> list_standbys(Cluster& cluster) {
  // A question with a name goes to the leader, which knows the newest catalogue.
  const client::MembersOptions question{.name = "any"};
  client::MembersOutcome outcome = co_await cluster.members(question);
  if (outcome.code == Errc::kForbidden) outcome = co_await cluster.members();
  if (outcome.code != Errc::kOk) co_return cluster.failure(outcome);
  co_return std::move(outcome.standbys);
}

Task<Outcome<std::uint64_t>> set_standby(Cluster& cluster, Standby standby) {
  client::MembersOptions change{.change = client::MembersOptions::Change::kSetStandby};
  change.standby = std::move(standby);
  const client::MembersOutcome outcome = co_await cluster.members(change);
  if (outcome.code != Errc::kOk) co_return cluster.failure(outcome, /*changes=*/true);
  co_return outcome.revision;
}

Task<Outcome<void>> forget_standby(Cluster& cluster, std::string prefix, std::string name) {
  const Standby standby{std::move(prefix), std::move(name)};
  const Outcome<std::uint64_t> revision = co_await set_standby(cluster, standby);
  if (!revision) co_return std::unexpected(revision.error());
  co_return Outcome<void>();
}

}  // namespace sluice::admin
