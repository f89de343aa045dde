// One report of runs that have loaded a cluster at the same time, from several machines.
#pragma once

#include <string>
#include <vector>

#include "tools/bench/report.h"

namespace sluice::tools {

/// Reads the files of `sluice bench --json`. Throws UsageError.
[[nodiscard]] BenchReport merge_reports(const std::vector<std::string>& paths);

}  // namespace sluice::tools
