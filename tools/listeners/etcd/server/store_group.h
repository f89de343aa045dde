// Takes a group for the store. It never takes one that has other data.
#pragma once

#include <string>

#include "tools/listeners/common/cluster_calls.h"

namespace sluice::etcd::server {

/// Creates the group if the cluster lacks it, and sets its admin mark. Several nodes may do that
/// at the same time. Returns why the group can never be used, or nothing.
[[nodiscard]] std::string take_store_group(listeners::ClusterCalls& cluster, GroupId group,
                                           NodeId own);

}  // namespace sluice::etcd::server
