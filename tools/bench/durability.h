// Which fsync policy decides what an acknowledgement of a benchmark is worth.
#pragma once

#include <vector>

#include "engine/client/client.h"
#include "tools/bench/groups.h"
#include "tools/bench/report.h"

namespace sluice::tools {

/// Sets report.fsync to the weakest policy of `nodes`: never, then the longest interval, then
/// always. It is always if each of the report's groups demands that. Also reports each node's
/// policy.
void report_fsync(BenchReport& report, const std::vector<client::NodeStatus>& nodes,
                  const BenchGroups& groups);

/// The same for a later look at the nodes. It changes the report only if the policy is weaker now.
void weaken_fsync(BenchReport& report, const std::vector<client::NodeStatus>& nodes,
                  const BenchGroups& groups);

}  // namespace sluice::tools
