// Repeated runs of one benchmark, and how far their figures lie apart.
#pragma once

#include <string>
#include <vector>

#include "tools/bench/report.h"
#include "tools/cli/json_fwd.h"

namespace sluice::tools {

/// The run that is shown whole: the last one if it has a problem, or else the one with the median
/// of entries/s (the lower of two). If an open loop had the same entries/s in all runs, it is the
/// median of p99. Precondition: there is a run.
[[nodiscard]] const BenchReport& shown_run(const std::vector<BenchReport>& runs);

/// The report of shown_run(). With several runs it also has "spread" and "runs".
[[nodiscard]] Json runs_json(const std::vector<BenchReport>& runs);

/// {"entries/s":{"median":..,"min":..,"max":..,"runs":..},...}, over the runs without a problem.
[[nodiscard]] Json spread_json(const std::vector<BenchReport>& runs);
[[nodiscard]] std::string spread_table(const Json& spread);

}  // namespace sluice::tools
