// The warnings of `sluice health` about logs whose retention waits for a consumer.
#pragma once

#include <string>
#include <vector>

#include "tools/client/members.h"

namespace sluice::tools {

/// Returns a line for each such log, with its slowest consumer. It reads the offsets only if a
/// leader in `all` says that it waits.
[[nodiscard]] std::vector<std::string> retention_waits(const ClusterOptions& cluster,
                                                       const AllNodes& all);

}  // namespace sluice::tools
