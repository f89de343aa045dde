// A run with automatic membership in a cloud. An operator that sees only readiness restarts and
// replaces the nodes one at a time, while disks are slow or hang, zones fail and addresses change.
#pragma once

#include "tests/sim/run_scenario.h"

namespace sluice::sim {

/// Of the scenario, only the seed, the episodes, the sizes and the speeds count.
[[nodiscard]] Outcome run_operations(const Scenario& scenario, const RunOptions& options);

}  // namespace sluice::sim
