#include "tools/client/many_groups.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <set>

#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"

namespace sluice::tools {

std::vector<client::NodeStatus> only_troubled(std::vector<client::NodeStatus> nodes) {
  std::set<GroupId> troubled;
  for (const client::NodeStatus& node : nodes) {
    for (const client::GroupState& row : node.groups) {
      if (row.troubled) troubled.insert(row.group);
    }
  }
  for (client::NodeStatus& node : nodes)
    std::erase_if(node.groups, [&](const auto& row) { return !troubled.contains(row.group); });
  return nodes;
}

std::uint32_t groups_in(const std::vector<client::NodeStatus>& nodes) {
  std::uint32_t most = 0;
  for (const client::NodeStatus& node : nodes) {
    if (node.totals) most = std::max(most, node.totals->groups);
  }
  return most;
}

std::string totals_text(const std::vector<client::NodeStatus>& nodes) {
  std::vector<std::vector<std::string>> rows{
      {"NODE", "ADDRESS", "GROUPS", "LEADS", "AT REST", "TROUBLED", "SIZE"}};
  for (const client::NodeStatus& node : nodes) {
    if (!node.totals) continue;
    const client::GroupTotals& own = *node.totals;
    rows.push_back({std::to_string(node.node.value()), node.address, std::to_string(own.groups),
                    std::to_string(own.led), std::to_string(own.at_rest),
                    std::to_string(own.troubled), rounded_size(own.bytes)});
  }
  return (rows.size() > 1 ? table_text(rows) : "") +
         "only troubled groups are listed, and perhaps not all of them: --all lists every group\n";
}

Json totals_json(const client::GroupTotals& totals) {
  return {{"groups", totals.groups},
          {"led", totals.led},
          {"at_rest", totals.at_rest},
          {"troubled", totals.troubled},
          {"log_bytes", totals.bytes}};
}

void for_each_range(Link& link, const std::function<void(const AllNodes&)>& take) {
  for (std::optional<GroupId> from = GroupId(0); from;) {
    const GroupId below(
        std::min(from->value(), std::numeric_limits<std::uint32_t>::max() - kGroupsMax) +
        kGroupsMax);
    const AllNodes all = reach_nodes(link, client::GroupSelection::range(*from, below));
    take(all);
    from.reset();
    for (const client::NodeStatus& node : all.nodes) {
      if (node.later_group) from = std::min(from.value_or(*node.later_group), *node.later_group);
    }
  }
}

}  // namespace sluice::tools
