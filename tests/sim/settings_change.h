// Random changes of a cluster's settings and of its groups' demands, and their confirmation.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/config.h"
#include "engine/simulator/random.h"
#include "tests/sim/scenario.h"

namespace sluice::sim {

/// Returns a change that leaves the scenario solvable.
[[nodiscard]] client::MembersOptions draw_change(const Scenario& scenario, Random& random);
/// Gives a node options that differ from those of the others.
void draw_own_options(const Scenario& scenario, Random random, Config& config);

/// For traces.
[[nodiscard]] std::string to_text(const client::MembersOptions& change);

/// Returns the groups below `groups` that must confirm the fsync policy of this outcome.
[[nodiscard]] std::vector<GroupId> groups_to_confirm(const client::MembersOutcome& outcome,
                                                     std::uint32_t groups);
/// True if the node leads the group, and its demand is in force for `revision`.
[[nodiscard]] bool confirms(const client::NodeStatus& status, GroupId group,
                            std::uint64_t revision);

}  // namespace sluice::sim
