// What the figures of a node say about damage, repair and scrubbing, for `status` and `health`.
#pragma once

#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/json_fwd.h"

namespace sluice::tools {

/// False if the node was not asked for its figures.
[[nodiscard]] bool tells_of_damage(const client::NodeStatus& node);
[[nodiscard]] bool abstains(const client::NodeStatus& node);

/// One line for each problem with its way out, the worst first.
[[nodiscard]] std::vector<std::string> damage_problems(const client::NodeStatus& node);

[[nodiscard]] Json damage_json(const Figures& figures);
[[nodiscard]] Json scrub_json(const Figures& figures);
/// A table with a row for each node that tells_of_damage(). Empty if there is none.
[[nodiscard]] std::string scrub_table(const std::vector<client::NodeStatus>& nodes);

}  // namespace sluice::tools
