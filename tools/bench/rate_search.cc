#include "tools/bench/rate_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>

#include "tools/bench/runs.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {

std::pair<Sweep, bool> search_rate(double p99_ms_max, double rate_max, const MeasureRate& measure) {
  constexpr double kPrecision = 1.1, kEntriesMin = 200;
  Sweep sweep{.axes = {{"rate", {}}}, .points = {}, .p99_ms_max = p99_ms_max};
  const bool is_limited = rate_max > 0;
  if (!is_limited) {
    const std::vector<BenchReport> runs = measure(0);
    if (!runs.back().problem.empty()) throw Failure(runs.back().problem);
    rate_max = std::floor(shown_run(runs).entries_per_s());
  }
  double kept = 0, kept_ms = 0, missed = 0;
  for (double rate = std::max(rate_max, 1.0);;) {
    SweepPoint& point = sweep.points.emplace_back();
    point.values = {fmt::format("{}", rate)};
    point.runs = measure(rate);
    const BenchReport& run = shown_run(point.runs);
    if (!run.problem.empty()) break;
    const std::optional<double> p99 = latency_ms(run.latency_ns, 0.99);
    if (p99 && *p99 <= p99_ms_max && run.keeps_up()) {
      kept = rate;
      kept_ms = *p99;
    } else {
      missed = rate;
    }
    rate = std::floor(kept == 0 ? missed / 3 : std::sqrt(kept * missed));
    if (missed <= kept * kPrecision || rate <= kept || rate * run.seconds < kEntriesMin) break;
  }
  std::ranges::sort(sweep.points, {}, [](const SweepPoint& one) { return one.runs.front().rate; });
  for (const SweepPoint& point : sweep.points) sweep.axes[0].values.push_back(point.values[0]);
  if (!sweep.problem().empty()) {
    sweep.found = "the search has not ended";
  } else if (kept == 0) {
    sweep.found = fmt::format("no rate down to {} entries/s keeps a p99 of {:g} ms",
                              with_commas(missed), p99_ms_max);
  } else {
    sweep.found = fmt::format(
        "{} entries/s keep a p99 of {:g} ms, with {:.3g} ms; {}", with_commas(kept), p99_ms_max,
        kept_ms,
        missed > 0 ? with_commas(missed) + " do not"
        : is_limited
            ? "--rate allows no more"
            : "that is the throughput of the closed loop, so raise --outstanding for more");
  }
  return {std::move(sweep), kept > 0};
}

}  // namespace sluice::tools
