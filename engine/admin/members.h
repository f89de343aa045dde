// The operations on a cluster's members.
#pragma once

#include <vector>

#include "engine/admin/cluster.h"

namespace sluice::admin {

/// Sends one request to the catalogue. An outcome other than kOk is a failure.
Task<Outcome<client::MembersOutcome>> ask_members(Cluster& cluster,
                                                  client::MembersOptions request = {});

/// Returns the statuses of the members that answer. `leaving` is asked although it is removed.
Task<std::vector<client::NodeStatus>> look_at_members(Cluster& cluster,
                                                      const client::MembersOutcome& members,
                                                      NodeId leaving = kNoNode);

/// Changes the members, and waits until every group has made the change.
Task<Outcome<void>> change_members(Cluster& cluster, client::MembersOptions change);

}  // namespace sluice::admin
