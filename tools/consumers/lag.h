// Compares the offsets of consumers, of any kind, with their logs.
#pragma once

#include <span>

#include "engine/admin/cluster.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Fills the state, the end and the lag of each log. A log that fails is kUnavailable.
io::Task<> measure_lag(admin::Cluster& cluster, std::span<ConsumerInfo> consumers);

}  // namespace sluice::tools
