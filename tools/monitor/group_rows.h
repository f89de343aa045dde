// The table of groups on the status page.
#pragma once

#include <string>
#include <vector>

#include "engine/client/client.h"
#include "wire/group_names.h"

namespace sluice::tools {

/// Returns a JSON array with a row for each group that is not deleted:
///
///   [group, name, leader, [nodes], first index, commit index, bytes, lag, owner]
///
/// `nodes` are those of `statuses` with a replica. `lag` is the number of committed entries that
/// the slowest of them lacks. Leader 0 is none, and null that of a dormant group. Otherwise null is
/// unknown. Rows are arrays, and are written directly, because a cluster can have 65,536 groups.
[[nodiscard]] std::string group_rows_json(const std::vector<client::NodeStatus>& statuses,
                                          const GroupNames& names);

}  // namespace sluice::tools
