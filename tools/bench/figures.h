// The figures by which runs of a benchmark are compared.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/json_fwd.h"

namespace sluice::tools {

struct BenchFigure {
  std::string name;  // "latency p99 ms"
  double value = 0;
};

/// The figures of one run in the JSON of a report, in the order in which they are shown. A figure
/// is left out if the report lacks it (another version made it) or holds it as null.
[[nodiscard]] std::vector<BenchFigure> figures_of(const Json& report);

/// Returns the value at `path` ("/latency_ms/p50") in `json`; null if there is none.
[[nodiscard]] Json value_at(const Json& json, std::string_view path);

}  // namespace sluice::tools
