// The replicas of state machines in a node, for people and for scripts.
#pragma once

#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/json_fwd.h"
#include "tools/client/conditions.h"

namespace sluice::tools {

/// Returns a condition for each replica that has stopped, or that differs from another one.
[[nodiscard]] std::vector<NodeCondition> replica_conditions(const client::NodeStatus& node);

[[nodiscard]] Json replicas_json(const Figures& figures);
/// Returns an empty text if no node has a replica.
[[nodiscard]] std::string replica_table(const std::vector<client::NodeStatus>& nodes);

}  // namespace sluice::tools
