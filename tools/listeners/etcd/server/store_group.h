// Takes a group for the store. It never takes one that has other data.
#pragma once

#include <string>

#include "engine/admin/cluster.h"

namespace sluice::etcd::server {

/// Creates the group if the cluster lacks it, and sets its admin mark. Several nodes may do that
/// at the same time. Returns why the group can never be used, or nothing.
io::Task<admin::Outcome<std::string>> take_store_group(admin::Cluster& cluster, GroupId group,
                                                       NodeId own);

}  // namespace sluice::etcd::server
