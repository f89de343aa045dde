// Finds the scratch groups of runs that were killed (scratch_mark.h).
#pragma once

#include <map>
#include <vector>

#include "tools/bench/calls.h"
#include "tools/bench/scratch_mark.h"

namespace sluice::tools {

/// Returns the scratch groups of all runs, each list in rising order. A group that has only the
/// token of a run counts while it is unused.
[[nodiscard]] std::map<ScratchRun, std::vector<GroupId>> find_scratch_groups(
    const ClusterOptions& cluster, BenchCalls& calls);

/// Returns the scratch groups of the runs that hold no lock on this machine, and whose first group
/// does not grow for 10 s. It compares no clocks, and counts only time in which that group has a
/// leader. It says on stderr why it waits. Throws Stopped.
[[nodiscard]] std::vector<GroupId> find_leftover_groups(const ClusterOptions& cluster,
                                                        BenchCalls& calls);

}  // namespace sluice::tools
