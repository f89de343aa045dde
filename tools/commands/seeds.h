// How a node with --seeds finds its cluster (engine/bootstrap/README.md).
#pragma once

#include <string>
#include <vector>

#include "engine/config.h"

namespace sluice::tools {

/// Makes `config` that of a founder, of a node that has joined, or of a member that starts again.
/// With an empty directory it waits for a running cluster, or for `sluice init`. `address`: where
/// the others reach this node. Returns false if a signal has ended the wait. Throws Failure,
/// UsageError.
[[nodiscard]] bool find_cluster(Config& config, const std::vector<std::string>& seeds,
                                const std::string& address, const std::string& zone);

}  // namespace sluice::tools
