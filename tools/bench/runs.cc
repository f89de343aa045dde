#include "tools/bench/runs.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "tools/bench/figures.h"
#include "tools/cli/json.h"

namespace sluice::tools {

const BenchReport& shown_run(const std::vector<BenchReport>& runs) {
  if (!runs.back().problem.empty()) return runs.back();
  std::vector<const BenchReport*> sorted;
  sorted.reserve(runs.size());
  for (const BenchReport& run : runs) sorted.push_back(&run);
  std::ranges::sort(sorted, {}, &BenchReport::entries_per_s);
  // Runs that keep up with an open loop differ only in their latency.
  if (runs.back().rate > 0 &&
      sorted.front()->entries_per_s() >= 0.99 * sorted.back()->entries_per_s())
    std::ranges::sort(sorted, {}, [](const auto* run) { return run->latency_ns.percentile(0.99); });
  return *sorted[(sorted.size() - 1) / 2];
}

Json runs_json(const std::vector<BenchReport>& runs) {
  Json json = bench_json(shown_run(runs));
  if (runs.size() == 1) return json;
  json["spread"] = spread_json(runs);
  for (const BenchReport& run : runs) json["runs"].push_back(bench_json(run));
  return json;
}

Json spread_json(const std::vector<BenchReport>& runs) {
  using Series = std::pair<std::string, std::vector<double>>;
  std::vector<Series> all;
  for (const BenchReport& run : runs) {
    if (!run.problem.empty()) continue;
    for (const BenchFigure& figure : figures_of(bench_json(run))) {
      auto series = std::ranges::find(all, figure.name, &Series::first);
      if (series == all.end()) series = all.insert(series, {figure.name, {}});
      series->second.push_back(figure.value);
    }
  }
  Json spread = Json::object();
  for (auto& [name, values] : all) {
    std::ranges::sort(values);
    const std::size_t count = values.size();
    spread[name] = {{"median", (values[(count - 1) / 2] + values[count / 2]) / 2},
                    {"min", values.front()},
                    {"max", values.back()},
                    {"runs", count}};
  }
  return spread;
}

std::string spread_table(const Json& spread) {
  std::string table =
      fmt::format("{:<30}{:>14}{:>14}{:>14}{:>6}\n", "", "median", "lowest", "highest", "runs");
  for (const auto& [name, one] : spread.items()) {
    table += fmt::format("{:<30}{:>14.3f}{:>14.3f}{:>14.3f}{:>6}\n", name,
                         one.at("median").get<double>(), one.at("min").get<double>(),
                         one.at("max").get<double>(), one.at("runs").get<std::size_t>());
  }
  return table;
}

}  // namespace sluice::tools
