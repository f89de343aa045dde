#include "tools/tune/plot.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tools/cli/sizes.h"
#include "tools/tune/choice.h"
#include "tools/tune/knobs.h"

namespace sluice::tools {
namespace {

PlotPoint place_in_plot(const TuneResult& one) { return {one.entries_per_s, one.p99_ms}; }

/// The load, and each setting that is not the default.
std::string name_in_plot(const TunePoint& point, const TuneStart& start) {
  if (point.fsync != point.usual_fsync) return "fsync " + point.fsync;
  const TunePoint usual = defaults_at(point, start);
  std::string name =
      point.rate > 0 ? "open loop" : fmt::format("{} outstanding", point.outstanding);
  for (const TuneKnob& knob : kTuneKnobs) {
    if (point.*knob.value != usual.*knob.value)
      name += fmt::format(", {} {}", knob.label, knob.text_in(point));
  }
  return name;
}

std::vector<PlotSeries> measured_series(const TuneReport& report) {
  PlotSeries front{.name = "beaten by no other point in both", .points = {}};
  for (const TuneResult& one : frontier(report.results)) front.points.push_back(place_in_plot(one));
  PlotSeries usual{.name = "measured, fsync " + report.usual.fsync, .points = {}, .line = false};
  PlotSeries others{.name = report.usual.fsync == "always" ? "other fsync policies (can lose data)"
                                                           : "other fsync policies",
                    .points = {},
                    .line = false};
  for (const TuneResult& one : report.results)
    if (one.entries_per_s > 0)
      (is_eligible(one) ? usual : others).points.push_back(place_in_plot(one));
  if (others.points.empty()) return {front, usual};
  return {front, usual, others};
}

/// The most important names come first, because a name is left out if it finds no free place.
std::vector<Plot::Mark> named_points(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  std::vector<Plot::Mark> marks{
      {place_in_plot(chosen), fmt::format("{}, {}", is_met(report) ? "chosen" : "closest",
                                          name_in_plot(chosen.point, report.start()))}};
  std::vector<TunePoint> named{chosen.point};
  const auto add = [&](const TuneResult& one) {
    if (one.entries_per_s <= 0 || std::ranges::find(named, one.point) != named.end()) return;
    named.push_back(one.point);
    marks.push_back({place_in_plot(one), name_in_plot(one.point, report.start()), false});
  };
  for (const TuneResult& one : policies(report.results, chosen)) add(one);
  for (const TuneResult& one : report.results)
    if (one.point == defaults_at(one.point, report.start())) add(one);
  for (const TuneResult& one : frontier(report.results)) add(one);
  return marks;
}

}  // namespace

Plot tune_plot(const TuneReport& report) {
  const TuneGoal& goal = report.goal;
  Plot plot;
  plot.title = fmt::format("Throughput against p99: {}, entries of {} bytes",
                           tuned_nodes_text(report, "one machine"), report.entry_bytes);
  plot.subtitle =
      fmt::format("goal: {}{}", goal_text(goal), is_met(report) ? "" : " (not reached)");
  plot.x = {.label = "entries/s", .logarithmic = true, .ticks = {}};
  plot.y = {.label = "p99 (ms)", .logarithmic = true, .ticks = {}};
  plot.series = measured_series(report);
  plot.marks = named_points(report);
  if (goal.p99_ms_max > 0)
    plot.y_limit = {goal.p99_ms_max, fmt::format("target: p99 {:g} ms", goal.p99_ms_max)};
  if (goal.entries_per_s_min > 0)
    plot.x_limit = {goal.entries_per_s_min,
                    fmt::format("target: {} entries/s", with_commas(goal.entries_per_s_min))};
  return plot;
}

}  // namespace sluice::tools
