// Finds out if a weak fsync policy could lose something of a cluster's users.
#pragma once

#include <string>

#include "tools/client/cluster_options.h"

namespace sluice::tools {

/// Returns an empty text if no group but scratch groups has ever had data or an owner. Otherwise
/// it says what may be at risk: "groups 0-2 have users' data".
[[nodiscard]] std::string users_data_in(const ClusterOptions& options);

}  // namespace sluice::tools
