// Finds the deleted logs that still have offsets.
#pragma once

#include <vector>

#include "engine/admin/cluster.h"
#include "engine/io/task.h"
#include "wire/ids.h"

namespace sluice::session {

/// Returns those of `logs` that a node knows as deleted, ascending. Of many, it asks for a
/// random part. It wakes no log.
io::Task<std::vector<GroupId>> find_deleted(admin::Cluster& cluster, std::vector<GroupId> logs);

}  // namespace sluice::session
