// Incidents of admission that the rules of a Run cannot express: clusters that grow, second
// clusters, and copies that few nodes can tell (engine/shard/ADMISSION.md). The seed chooses one,
// and draws its roles, options and pauses. Each step waits for a condition.
#pragma once

#include "tests/sim/run_scenario.h"

namespace sluice::sim {

/// Of the scenario, only the seed, the shards, the groups and the speeds count.
[[nodiscard]] Outcome run_incident(const Scenario& scenario, const RunOptions& options);

}  // namespace sluice::sim
