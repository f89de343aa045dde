// Which fsync policy decides what an acknowledgement of a benchmark is worth.
#pragma once

#include <vector>

#include "engine/client/client.h"
#include "tools/bench/report.h"

namespace sluice::tools {

/// Sets report.fsync to the weakest policy of `nodes`: never, then the longest interval, then
/// always. Sets report.fsync_by_node to the policy of each node.
void report_fsync(BenchReport& report, const std::vector<client::NodeStatus>& nodes);

}  // namespace sluice::tools
