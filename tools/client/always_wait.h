// Waits until the cluster's setting fsync=always holds in each group.
#pragma once

#include <vector>

#include "engine/client/client.h"
#include "tools/client/link.h"

namespace sluice::tools {

/// Returns the groups whose log may not have the demand of this revision yet. Only a leader's word
/// counts. It has committed the demand, so a majority has all earlier entries on its disks, and no
/// later leader acknowledges from memory (engine/group/cluster_demand.h).
[[nodiscard]] std::vector<GroupId> groups_without_demand(
    const std::vector<client::NodeStatus>& nodes, const client::MembersOutcome& members);

/// `members` is the outcome of the change. Prints its progress to stderr. Throws Failure, with the
/// groups, if a signal comes, if another command changes the policy, or if no further group follows
/// for ClusterOptions::patience_ms.
void wait_until_always(Link& link, client::MembersOutcome members);

}  // namespace sluice::tools
