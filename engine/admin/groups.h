// The operations on groups.
#pragma once

#include <cstdint>
#include <string>

#include "engine/admin/cluster.h"
#include "wire/group_config.h"

namespace sluice::admin {

struct NewGroups {
  std::uint32_t count = 1;
  std::uint32_t replicas = 0;  // as in client::MembersOptions
  std::string name{};          // with one group. If a group has it already, that one is the result
  std::uint64_t token = 0;     // a repeated call with the same one creates no more; 0: a new one
};

/// Returns the first of the new groups. It waits until they have leaders, but the end of the time
/// is no failure: the groups exist, and a second call would create more.
Task<Outcome<GroupId>> create_groups(Cluster& cluster, NewGroups wanted);

Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group);

/// Returns the properties that the leader has committed.
Task<Outcome<GroupConfig>> config_of(Cluster& cluster, GroupId group);

/// Errors: kVersionInactive before `sluice upgrade` has activated the feature "group_config".
Task<Outcome<void>> set_owner(Cluster& cluster, GroupId group, GroupOwner owner);

}  // namespace sluice::admin
