#include "tools/commands/kept_rights.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "engine/access/changes.h"
#include "engine/access/principals.h"
#include "engine/client/statuses.h"
#include "tools/client/formats.h"
#include "tools/client/members.h"
#include "wire/access_keys.h"

namespace sluice::tools {
namespace {

using Holder = client::AccessOutcome::User;

bool share_a_name(const NameGrant& one, const NameGrant& other) {
  return access::covers(one, other) || access::covers(other, one);
}

/// Returns the operations of Kafka's ACLs that allow a part of these rights.
std::uint32_t operations_like(std::uint32_t rights) {
  if ((rights & (Grant::kAdmin | Grant::kStatus)) != 0) return Acl::kAnyOperation;
  return Acl::kAll | ((rights & Grant::kRead) != 0 ? Acl::kRead : 0) |
         ((rights & Grant::kAppend) != 0 ? Acl::kWrite : 0) |
         ((rights & Grant::kTrim) != 0 ? Acl::kDelete : 0);
}

bool acl_allows(const Acl& acl, const NameGrant& revoked) {
  NameKind kind = NameKind::kTransactionalId;
  if (acl.resource == AclResource::kTopic) {
    kind = NameKind::kTopic;
  } else if (acl.resource == AclResource::kConsumerGroup) {
    kind = NameKind::kConsumerGroup;
  } else if (acl.resource != AclResource::kTransactionalId) {
    return false;
  }
  const bool is_for_all = !acl.is_prefix && acl.name == Acl::kAnyName;
  return (acl.operations & operations_like(revoked.rights)) != 0 &&
         share_a_name({0, kind, is_for_all ? "" : acl.name, acl.is_prefix || is_for_all}, revoked);
}

bool stores_a_name(const client::GroupState& group, const NameGrant& revoked) {
  const GroupOwner& owner = group.owner;
  if (revoked.kind == NameKind::kLog)
    return !group.name.empty() && access::covers(revoked, {0, NameKind::kLog, group.name, false});
  if (owner.kind != GroupOwner::Kind::kListener) return false;
  if (revoked.kind == access::kKeyKind) return owner.name == "etcd";
  return !owner.topic.empty() && access::covers(revoked, {0, NameKind::kTopic, owner.topic, false});
}

/// A right on a group also counts for the topic or the keys that the group stores.
bool groups_allow(Link& link, const Grant& grant, const NameGrant& revoked) {
  if (revoked.kind == NameKind::kConsumerGroup) {  // as at Kafka's port
    const access::Rights rights{{}, {grant}};
    return rights.on_all(Grant::kRead) && rights.on_all(Grant::kTrim) &&
           (revoked.rights & (Grant::kRead | Grant::kStatus | Grant::kAdmin)) != 0;
  }
  if (revoked.kind != NameKind::kTopic && revoked.kind != access::kKeyKind &&
      revoked.kind != NameKind::kLog)
    return false;
  if ((grant.rights & (revoked.rights | Grant::kAdmin)) == 0) return false;
  if (grant.last == Grant::kLastGroup) return true;  // it has all later groups
  const AllNodes all = reach_nodes(
      link, client::GroupSelection::range(GroupId(grant.first), GroupId(grant.last + 1)));
  if (!has_all(formats_of(all).active, kGroupConfig)) return true;  // the owners are unknown
  return std::ranges::any_of(client::merge_groups(all.nodes), [&](const client::GroupState& one) {
    return one.group.value() >= grant.first && one.group.value() <= grant.last &&
           stores_a_name(one, revoked);
  });
}

/// Returns a grant of `holder` that allows a part of `revoke`, or "".
std::string grant_that_allows(Link& link, const Holder& holder,
                              const client::AccessOptions& revoke) {
  for (const Grant& grant : holder.grants) {
    const std::vector<Grant> alone{grant};
    const auto allows = [&](const NameGrant& name) { return groups_allow(link, grant, name); };
    if (access::combine(alone, revoke.grants) != alone ||
        std::ranges::any_of(revoke.name_grants, allows))
      return access::describe(grant);
  }
  for (const NameGrant& grant : holder.name_grants) {
    for (const NameGrant& revoked : revoke.name_grants) {
      if ((grant.rights & revoked.rights) != 0 && share_a_name(grant, revoked))
        return access::describe(grant);
    }
  }
  return {};
}

}  // namespace

std::string why_right_stays(Link& link, const client::AccessOptions& revoke,
                            const client::AccessOutcome& now) {
  const auto counts = [&](std::string_view name) {
    return name == revoke.user || (now.mode == AccessMode::kBoth && name == kAnonymous);
  };
  for (const Holder& holder : now.users) {
    const std::string grant = counts(holder.name) ? grant_that_allows(link, holder, revoke) : "";
    if (grant.empty()) continue;
    if (holder.name == revoke.user) {
      return fmt::format(
          "{} keeps this right by '{}', which covers the topics and keys in those groups: revoke "
          "that too",
          revoke.user, grant);
    }
    return fmt::format(
        "{} keeps this right, because anonymous has '{}': revoke that too, or run 'sluice access "
        "secure'",
        revoke.user, grant);
  }
  for (const Principal& principal : now.principals) {
    const std::string_view name = access::holder_of(principal);
    if (name != Principal::kEverybody && !counts(name == "ANONYMOUS" ? kAnonymous : name)) continue;
    for (const Acl& acl : principal.acls) {
      const auto allows = [&](const NameGrant& revoked) { return acl_allows(acl, revoked); };
      if (std::ranges::any_of(revoke.name_grants, allows)) {
        return fmt::format(
            "{} keeps this right by the ACL '{}' of {}: delete it with Kafka's tools", revoke.user,
            access::describe(acl), principal.name);
      }
    }
  }
  return {};
}

}  // namespace sluice::tools
