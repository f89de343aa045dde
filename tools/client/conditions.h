// The states of one node that stop or endanger the service, apart from damage (damage_report.h).
// docs/operating/monitor.md has the table of all conditions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"

namespace sluice::tools {

struct NodeCondition {
  std::string_view name;  // for a table: "disk hangs"
  std::string problem;    // one line with the node and the way out
};

/// Returns the conditions that the node's figures show, the worst first.
[[nodiscard]] std::vector<NodeCondition> conditions_of(const client::NodeStatus& node);

/// True if `other` is connected to `node`, and knows that its certificate has expired.
[[nodiscard]] bool is_expired_for(const client::NodeStatus& other, NodeId node);

/// Returns a line that names the admin::unconnected_peers(); empty if there are none.
[[nodiscard]] std::string link_problem(const client::NodeStatus& node,
                                       const std::vector<client::NodeStatus>& nodes);

/// True if is_expired_for() holds for one of `nodes`.
[[nodiscard]] bool is_known_as_expired(const client::NodeStatus& node,
                                       const std::vector<client::NodeStatus>& nodes);
/// Returns the line for a node that is not reachable.
[[nodiscard]] std::string absence_problem(const client::NodeStatus& node,
                                          const std::vector<client::NodeStatus>& nodes);

/// Returns a line for each absent node in maintenance, and for each zone that is down as a whole.
[[nodiscard]] std::vector<std::string> awaited_problems(
    const std::vector<client::NodeStatus>& nodes, const std::vector<client::Member>& members);

}  // namespace sluice::tools
