// The groups of a running cluster that the user names for a load, which then stays in them.
#pragma once

#include <string>
#include <vector>

#include "tools/client/cluster_options.h"
#include "wire/ids.h"

namespace sluice::tools {

/// Returns the groups of a list like "0-3,orders", in rising order. Throws Failure if one is
/// missing or belongs to a service, UsageError, Stopped.
[[nodiscard]] std::vector<GroupId> named_groups(const ClusterOptions& cluster,
                                                const std::string& list);

}  // namespace sluice::tools
