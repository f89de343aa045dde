// One run of a benchmark: starts a cluster or takes a given one, warms it up, puts it under load,
// reads everything that was acknowledged back, and says what it found.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/bench/settings.h"

namespace sluice::tools {

/// `settings` as check_settings() left them. Throws Failure, Stopped.
[[nodiscard]] BenchReport run_bench(BenchSettings settings);

/// The same `count` times, each time with new nodes unless the cluster is given. Ends early with
/// the first run that has a problem, such as a signal. Throws only in the first run.
[[nodiscard]] std::vector<BenchReport> repeat_bench(BenchSettings settings, std::uint32_t count);

}  // namespace sluice::tools
