// Nodes and groups in words, and the nodes that take no part.
#pragma once

#include <vector>

#include "engine/admin/survey.h"

namespace sluice::tools {

using admin::Outsider;
using admin::outsiders_of;

/// "node 2 (10.0.0.2:7000) takes no part in groups 0-3: ...", for people.
[[nodiscard]] std::string outsider_text(const Outsider& outsider);

/// "node 2 (10.0.0.2:7000)".
[[nodiscard]] std::string name_of(const client::NodeStatus& node);
/// "groups 0-2,5".
[[nodiscard]] std::string groups_text(const std::vector<GroupId>& groups);

}  // namespace sluice::tools
