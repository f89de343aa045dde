// sluice recover --lost: the running nodes go on without those that are lost (engine/recovery).
#pragma once

#include <string>
#include <vector>

#include "tools/client/cluster_options.h"

namespace sluice::tools {

struct LostOptions {
  ClusterOptions cluster;
  std::vector<std::string> nodes, empty_groups;
  bool is_accepted = false;  // else it only prints what it would do
};

/// Returns the exit status. Throws Failure and UsageError.
[[nodiscard]] int recover_lost(const LostOptions& options);

}  // namespace sluice::tools
