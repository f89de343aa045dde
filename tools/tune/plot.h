// The result of `sluice tune` as a plot of throughput against p99.
#pragma once

#include "tools/cli/svg_plot.h"
#include "tools/tune/report.h"

namespace sluice::tools {

/// Names the chosen point, the other fsync policies, the defaults under each load and the frontier.
/// The limits of the goal are lines.
[[nodiscard]] Plot tune_plot(const TuneReport& report);

}  // namespace sluice::tools
