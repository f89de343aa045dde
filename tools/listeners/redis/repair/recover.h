// The last resort if no Redis can apply the log: the leader skips the writes that fail.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "tools/listeners/redis/cluster.h"

namespace sluice::redis {

struct Recovery {
  NodeId primary{};
  std::uint64_t skipped = 0;  // of which only the first ones may have been named
};

/// Asks the nodes, and waits until one serves. It changes nothing if one does already. Throws
/// Error.
[[nodiscard]] Recovery recover(
    Cluster& cluster, std::chrono::seconds patience,
    const std::function<void(std::uint64_t offset, const std::string& write)>& on_skipped);

}  // namespace sluice::redis
