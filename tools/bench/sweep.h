// A benchmark for each combination of the values of one or two options.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tools/bench/arguments.h"

namespace sluice::tools {

struct SweepAxis {
  std::string name;                 // of an option
  std::vector<std::string> values;  // as the user wrote them
  std::string usual{};              // the default among them, if the option is a setting
};

struct SweepPoint {
  std::vector<std::string> values;  // by axis
  BenchArguments arguments;
  BenchSettings settings;
  std::vector<BenchReport> runs;  // only the last one can have a problem
};

/// Without an axis it has one point: a plain benchmark.
struct Sweep {
  std::vector<SweepAxis> axes;
  std::vector<SweepPoint> points;  // the values of the last axis change fastest
  // Of a search for the highest rate (rate_search.h).
  double p99_ms_max = 0;
  std::string found{};  // its verdict

  [[nodiscard]] bool has_axis(std::string_view name) const;
  /// True if the option describes what is measured, so that its values are no alternatives.
  [[nodiscard]] static bool is_of_load(const SweepAxis& axis);
  /// Returns "fsync=never, rate=1000".
  [[nodiscard]] std::string name_of(const SweepPoint& point) const;
  /// Returns the first problem of a run, with its point. Empty: no run has one.
  [[nodiscard]] std::string problem() const;
};

/// `words`: the values of --sweep, split at commas: "fsync=always", "never", "rate=1000", ...
/// Checks the settings of every point. Throws UsageError.
[[nodiscard]] Sweep plan_sweep(const BenchArguments& base, const std::vector<std::string>& words);

/// Returns why the option has no effect. Returns an empty text if it has one at some point.
[[nodiscard]] std::string why_idle(const Sweep& sweep, std::string_view name);

/// Each of the `rounds` measures every point once, so a drift of the machine affects all alike. A
/// point with a problem is left out from then on. A signal, or an entry that reads back wrong, ends
/// the sweep. `measure` makes one run, and throws as run_bench() does.
void run_sweep(Sweep& sweep, std::uint32_t rounds,
               const std::function<BenchReport(const SweepPoint&)>& measure);

}  // namespace sluice::tools
