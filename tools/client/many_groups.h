// What commands print of a cluster with many groups: totals and troubled groups, or all in parts.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tools/cli/json_fwd.h"
#include "tools/client/members.h"

namespace sluice::tools {

/// Returns the statuses with only the groups that are troubled on some node.
[[nodiscard]] std::vector<client::NodeStatus> only_troubled(std::vector<client::NodeStatus> nodes);

/// Returns the number of groups, or 0 if the user may not see it.
[[nodiscard]] std::uint32_t groups_in(const std::vector<client::NodeStatus>& nodes);

/// Returns a table with the totals of each node, and a line that names --all.
[[nodiscard]] std::string totals_text(const std::vector<client::NodeStatus>& nodes);
[[nodiscard]] Json totals_json(const client::GroupTotals& totals);

/// Calls `take` with surveys of rising ranges, so that the memory does not grow with the groups.
void for_each_range(Link& link, const std::function<void(const AllNodes&)>& take);

}  // namespace sluice::tools
