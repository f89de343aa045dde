// A run in which settings and demands change at random, and any number of nodes lose power at once.
// Unlike in other runs, groups with a weak fsync policy may lose committed entries.
#pragma once

#include "tests/sim/run_scenario.h"

namespace sluice::sim {

[[nodiscard]] Outcome run_outages(const Scenario& scenario, const RunOptions& options);

}  // namespace sluice::sim
