// Finds the default offsets group of a cluster, or has the cluster create it (groups.h).
#include <algorithm>
#include <string>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"

namespace sluice::admin {
namespace {

std::unexpected<Error> not_found(const Error& error) {
  return refusal(error.code, "cannot find the default offsets group: " + error.message);
}

std::unexpected<Error> not_created(const Error& error) {
  if (error.is_temporary()) return not_found(error);
  const std::string why = error.code == Errc::kForbidden
                              ? "an admin creates it with 'sluice consumer init'"
                              : error.message;
  return refusal(error.code,
                 "the session names no offsets_group, and the cluster has no default one: " + why);
}

Task<Outcome<std::optional<GroupId>>> confirm(Cluster& cluster, GroupId group) {
  constexpr std::uint32_t kCreationMsMax = 5000;
  const std::string name = "the default offsets " + name_of(group);
  Retry retry(cluster, std::min(cluster.timeout_ms(), kCreationMsMax));
  do {
    const client::LogEndOutcome end = co_await cluster.log_end(group);
    if (end.code == Errc::kOk) co_return group;
    if (end.code == Errc::kForbidden) {
      co_return refusal(end.code, name + " needs a grant: sluice user grant NAME --rights " +
                                      "read,append,trim --on " + std::to_string(group.value()));
    }
    if (end.code != Errc::kUnknownGroup) co_return cluster.failure(group, end.code);
  } while (co_await retry.again());  // the nodes may be creating it
  co_return refusal(Errc::kUnknownGroup,
                    name + " is deleted: 'sluice consumer init' creates another one");
}

}  // namespace

Task<Outcome<std::optional<GroupId>>> find_default_offsets(Cluster& cluster, bool creates) {
  auto members = co_await ask_members(cluster);
  if (!members) co_return not_found(members.error());
  if (!members->offsets_group) {
    if (!creates) co_return std::nullopt;
    members = co_await add_default_offsets(cluster);
    if (!members) co_return not_created(members.error());
  }
  co_return co_await confirm(cluster, *members->offsets_group);
}

Task<Outcome<client::MembersOutcome>> add_default_offsets(Cluster& cluster, GroupId deleted) {
  const client::MembersOptions request{.change = client::MembersOptions::Change::kAddOffsetsGroup,
                                       .groups = deleted.value()};
  auto members = co_await ask_members(cluster, request);
  if (members && !members->offsets_group)
    co_return refusal(Errc::kInvalidRequest, "the cluster names no default offsets group");
  co_return members;
}

}  // namespace sluice::admin
