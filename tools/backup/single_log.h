// Finds the one log that `restore --log` brings back.
#pragma once

#include <string>

#include "tools/backup/plan.h"

namespace sluice::tools::backup {

/// Returns `goal` for only that log. A name means the log that had it at the goal's time, or
/// without a time its last holder, even if that is deleted. Throws Failure.
[[nodiscard]] Goal goal_of_log(Store& store, const Manifest& manifest, const std::string& log,
                               Goal goal);

/// Throws Failure unless the plan has the log, and it can stand alone in another cluster. Adds a
/// shortfall if it would be empty. `name` is that of goal_of_log().
void check_single_log(const std::string& name, const Goal& goal, Plan& plan);

/// Returns the name that the log with this number had last, or an empty text.
[[nodiscard]] std::string last_name_of(const Manifest& manifest, const std::string& log);

}  // namespace sluice::tools::backup
