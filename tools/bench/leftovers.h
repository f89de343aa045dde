// Finds the scratch groups of runs that were killed (scratch_mark.h).
#pragma once

#include <vector>

#include "tools/bench/group_use.h"

namespace sluice::tools {

/// Returns the scratch groups of the runs that hold no lock on this machine, and whose first group
/// does not grow for 10 s. It compares no clocks, and counts only time in which that group has a
/// leader. It says on stderr why it waits.
admin::Task<std::vector<GroupId>> find_leftover_groups(admin::Cluster& cluster);

/// Makes ordinary logs of those groups that a run still owns, although somebody has taken them
/// over. If that fails, the next run tries again.
admin::Task<> release_taken(admin::Cluster& cluster, const std::vector<GroupUse>& uses);

}  // namespace sluice::tools
