// Makes a new directory from the names of the catalogue and of the logs (README.md, "Rebuilding").
#pragma once

#include <memory>

#include "engine/admin/cluster.h"
#include "engine/names/directory_log.h"
#include "engine/names/host.h"
#include "wire/group_names.h"

namespace sluice::names {

/// `old` is not whole. It waits for each group that it needs, however long that takes. With
/// `wants_spare`, a first directory comes with a spare, so that the first name waits for one
/// election.
Task<Outcome<std::unique_ptr<DirectoryLog>>> rebuild(admin::Cluster& cluster, Host& host,
                                                     DirectoryPlace old, bool wants_spare);

}  // namespace sluice::names
