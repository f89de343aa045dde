// Compares the offsets of consumers, of any kind, with their logs.
#pragma once

#include <span>

#include "tools/consumers/link.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Fills the state, the end and the lag of each log. A log that fails is kUnavailable.
void measure_lag(ClusterLink& link, std::span<ConsumerInfo> consumers);

}  // namespace sluice::tools
