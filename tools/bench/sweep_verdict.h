// Which values of a sweep are the best ones, as far as its runs can tell.
#pragma once

#include <string>
#include <vector>

#include "tools/bench/sweep.h"

namespace sluice::tools {

/// Returns a sentence for each load under which the sweep has compared some values. In an open loop
/// the p99 counts, and otherwise the throughput.
[[nodiscard]] std::vector<std::string> sweep_verdicts(const Sweep& sweep);

}  // namespace sluice::tools
