// One run of a benchmark: starts a cluster or takes a given one, warms it up, puts it under load,
// reads everything that was acknowledged back, and says what it found.
#pragma once

#include <cstdint>
#include <exception>
#include <vector>

#include "tools/bench/settings.h"

namespace sluice::tools {

/// `settings` as check_settings() left them. Throws Failure, Stopped.
[[nodiscard]] BenchReport run_bench(BenchSettings settings);

/// Returns the report of a run that `error` has ended.
[[nodiscard]] BenchReport failed_run(const BenchSettings& settings, const std::exception& error);

/// The same `count` times, each time with new nodes unless the cluster is given. Ends early with
/// the first run that has a problem, such as a signal. Throws only in the first run.
[[nodiscard]] std::vector<BenchReport> repeat_bench(BenchSettings settings, std::uint32_t count);

}  // namespace sluice::tools
