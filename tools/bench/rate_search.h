// Finds the highest rate of an open loop that keeps a p99.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "tools/bench/sweep.h"

namespace sluice::tools {

/// Returns the valid runs at this rate, and perhaps a last one with a problem. Rate 0: a closed
/// loop.
using MeasureRate = std::function<std::vector<BenchReport>(double rate)>;

/// Returns a sweep of the rates that it has measured, and if one keeps the p99. It begins at
/// `rate_max`, or else with the throughput of a closed loop.
[[nodiscard]] std::pair<Sweep, bool> search_rate(double p99_ms_max, double rate_max,
                                                 const MeasureRate& measure);

}  // namespace sluice::tools
