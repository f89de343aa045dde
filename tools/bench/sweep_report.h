// The results of a sweep. Each figure is the median of a point's runs that have no problem.
#pragma once

#include <string>
#include <vector>

#include "tools/bench/sweep.h"
#include "tools/cli/json_fwd.h"
#include "tools/cli/svg_plot.h"

namespace sluice::tools {

[[nodiscard]] std::string sweep_table(const Sweep& sweep);
/// A header and a line for each point (RFC 4180). A figure that is not known is empty.
[[nodiscard]] std::string sweep_csv(const Sweep& sweep);
/// Each point has the report that `bench --json` prints for its runs.
[[nodiscard]] Json sweep_json(const Sweep& sweep);
/// The rate and the p99 over the first axis, with a curve for each value of the second one.
/// Precondition: there is an axis.
[[nodiscard]] std::vector<Plot> sweep_plots(const Sweep& sweep);

}  // namespace sluice::tools
