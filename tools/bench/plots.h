// Plots of reports in JSON, so that a saved run can be drawn beside another one.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/json.h"
#include "tools/cli/svg_plot.h"

namespace sluice::tools {

struct NamedReport {
  std::string name;  // in the legend; empty for a report that is drawn alone
  Json report;       // as bench_json(), of any version
};

/// The latency by percentile, with a curve for each report.
[[nodiscard]] Plot latency_plot(const std::vector<NamedReport>& reports);

/// The rate and the latency of each second. A report of a version before 0.5.0 has no curve.
[[nodiscard]] std::vector<Plot> timeline_plots(const std::vector<NamedReport>& reports);

}  // namespace sluice::tools
