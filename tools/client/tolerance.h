// What commands show and judge about the failures that each service tolerates.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/json_fwd.h"
#include "tools/client/health.h"
#include "tools/client/link.h"
#include "wire/tolerance.h"

namespace sluice::tools {

using Tolerances = std::map<std::string, Tolerance>;  // by service

/// Takes the worst view among the nodes that know the newest members. It needs their figures.
/// Empty: none of them has judged.
[[nodiscard]] Tolerances tolerances_of(const std::vector<client::NodeStatus>& nodes);

/// A sole voter is a problem, and each other weakness a warning. All name their remedy.
[[nodiscard]] Health judge_tolerance(const Tolerances& services);

[[nodiscard]] Json tolerance_json(const Tolerances& services);
[[nodiscard]] std::string tolerance_table(const Tolerances& services);

/// Prints all findings to stderr, as warnings.
void print_weaknesses(const Tolerances& services);
/// Asks the cluster after a change, and prints its weaknesses. It never fails.
void warn_of_weak_services(Link& link);

}  // namespace sluice::tools
