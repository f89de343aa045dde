// Whether the listeners of a cluster serve their clients, judged from the reports of all nodes.
#pragma once

#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/json_fwd.h"
#include "tools/client/health.h"

namespace sluice::tools {

/// A service fails if a node reports an outage, or if none of its listeners serves.
[[nodiscard]] Health judge_listeners(const std::vector<client::NodeStatus>& nodes);

/// Returns the worst condition for a table: "redis: no primary". Empty: there is none.
[[nodiscard]] std::string listener_state(const Figures& figures);

/// Returns an array with an object for each listener of one node.
[[nodiscard]] Json listeners_json(const std::vector<ListenerReport>& reports);

}  // namespace sluice::tools
