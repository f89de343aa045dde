#include "tools/bench/plots.h"

#include <algorithm>
#include <cmath>

#include "tools/bench/figures.h"
#include "tools/bench/report.h"

namespace sluice::tools {
namespace {

/// Returns the fields `x` and `y` of the objects in a list of the report. A saved file may lack
/// any.
std::vector<PlotPoint> curve_in(const Json& report, const char* list, const char* x,
                                const char* y) {
  std::vector<PlotPoint> curve;
  for (const Json& one : value_at(report, list)) {
    if (one.contains(x) && one.contains(y) && one.at(x).is_number() && one.at(y).is_number())
      curve.push_back({one.at(x).get<double>(), one.at(y).get<double>()});
  }
  return curve;
}

void add_seconds(Plot& plot, const std::vector<NamedReport>& reports, const char* field,
                 const std::string& what) {
  constexpr std::size_t kMarkersMax = 120;
  for (const auto& [name, report] : reports) {
    const std::vector<PlotPoint> curve = curve_in(report, "/timeline", "second", field);
    plot.series.push_back({.name = name + (name.empty() || what.empty() ? "" : ": ") + what,
                           .points = curve,
                           .markers = curve.size() <= kMarkersMax});
  }
}

}  // namespace

Plot latency_plot(const std::vector<NamedReport>& reports) {
  Plot plot;
  double one_in_max = 1;
  for (const auto& [name, report] : reports) {
    std::vector<PlotPoint> curve = curve_in(report, "/latency_curve", "share", "ms");
    for (PlotPoint& point : curve) {
      point.x = 1 / (1 - point.x);
      if (std::isfinite(point.x)) one_in_max = std::max(one_in_max, point.x);
    }
    plot.series.push_back({.name = name, .points = curve, .markers = false});
  }
  label_percentiles(plot, one_in_max);
  return plot;
}

std::vector<Plot> timeline_plots(const std::vector<NamedReport>& reports) {
  Plot rate, latency;
  rate.title = "Acknowledged entries in each second";
  rate.x.label = latency.x.label = "second of the measurement";
  rate.y = {.label = "entries/s", .ticks = {}, .from_zero = true};
  add_seconds(rate, reports, "entries_per_s", "");
  latency.title = "Latency of an append in each second";
  latency.y = {.label = "latency (ms)", .logarithmic = true, .ticks = {}};
  // The p99 comes first, so that it has the colour of its report's rate.
  add_seconds(latency, reports, "p99_ms", "p99");
  if (reports.size() <= 2) add_seconds(latency, reports, "max_ms", "max");
  if (reports.size() == 1) add_seconds(latency, reports, "p50_ms", "p50");
  return {rate, latency};
}

}  // namespace sluice::tools
