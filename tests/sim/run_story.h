// Runs a story that is told on an IncidentCluster.
#pragma once

#include "tests/sim/incident_cluster.h"
#include "tests/sim/run_scenario.h"
#include "wire/check.h"

namespace sluice::sim {

/// A Story is made from a scenario and a world, and has run(), acknowledgements() and faults().
template <class Story>
[[nodiscard]] Outcome run_story(const Scenario& scenario, const RunOptions& options) {
  World world(scenario.seed);
  world.tracing = options.trace;
  Story story(scenario, world);
  try {
    story.run();
  } catch (const IncidentCluster::Ended&) {
    SLUICE_CHECK(!world.violation().empty());
  }
  return {.violation = world.violation(),
          .events = world.events(),
          .simulated = world.now(),
          .hash = world.hash(),
          .entries = story.acknowledgements(),
          .acknowledgements = story.acknowledgements(),
          .faults = story.faults()};
}

}  // namespace sluice::sim
