// The option `join` of a node.
#pragma once

#include <string>
#include <vector>

#include "engine/config.h"

namespace sluice::c {

/// Runs joining::join() with the nodes at `seeds`. Throws Failure.
void join_cluster(Config& config, const std::vector<std::string>& seeds,
                  const std::string& address);

}  // namespace sluice::c
