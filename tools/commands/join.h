// How a new node comes to a cluster that runs.
#pragma once

#include <string>
#include <vector>

#include "engine/config.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

/// Returns the options with which a node asks its own cluster at `addresses`.
[[nodiscard]] ClusterOptions cluster_of(const Config& config, std::vector<std::string> addresses,
                                        std::uint32_t timeout_ms = 1'000);

/// Returns those of `addresses` whose names resolve now. Blocks for up to `patience_ms`.
[[nodiscard]] std::vector<std::string> resolvable(const std::vector<std::string>& addresses,
                                                  std::uint64_t patience_ms = 1'000);

/// For a data directory that does not know its cluster yet: asks the nodes at `seeds` for a number,
/// and puts that and the members into `config`. `address`: where the others reach this node.
/// Asks only when this node can listen, because the cluster takes a new node at the address of a
/// learner for its successor. The number of the node and of its threads are those of the cluster: a
/// notice says if `config` had others. Waits until one of the names resolves. Throws Failure,
/// UsageError.
void join(Config& config, const std::vector<std::string>& seeds, const std::string& address,
          const std::string& zone);

}  // namespace sluice::tools
