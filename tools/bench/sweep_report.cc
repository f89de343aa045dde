#include "tools/bench/sweep_report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>

#include "tools/bench/runs.h"
#include "tools/bench/sweep_verdict.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

using RunFigure = std::optional<double>;

struct SweepColumn {
  const char* title;  // in the table; null: only in CSV
  const char* key;    // in CSV
  int decimals;       // in the table
  RunFigure (*of)(const BenchReport&);
};
constexpr SweepColumn kRateColumn{"entries/s", "entries_per_s", 0, [](const BenchReport& r) {
                                    return RunFigure(r.entries_per_s());
                                  }};
constexpr SweepColumn kP99Column{
    "p99 ms", "p99_ms", 3, [](const BenchReport& r) { return latency_ms(r.latency_ns, 0.99); }};
constexpr SweepColumn kFlushesColumn{"flushes/s", "flushes_per_s", 0,
                                     [](const BenchReport& r) { return r.flushes_per_s; }};
constexpr SweepColumn kSweepColumns[] = {
    kRateColumn,
    {"MB/s", "payload_mb_per_s", 1,
     [](const BenchReport& r) { return RunFigure(r.bytes_per_s() / 1e6); }},
    {"p50 ms", "p50_ms", 3, [](const BenchReport& r) { return latency_ms(r.latency_ns, 0.5); }},
    kP99Column,
    {nullptr, "p999_ms", 3, [](const BenchReport& r) { return latency_ms(r.latency_ns, 0.999); }},
    {"max ms", "max_ms", 3,
     [](const BenchReport& r) { return RunFigure(ms_of(r.latency_ns.max())); }},
    kFlushesColumn,
    {nullptr, "entries_per_flush", 1, [](const BenchReport& r) { return r.entries_per_flush; }},
    {nullptr, "cpu_us_per_entry", 2, [](const BenchReport& r) { return r.cpu_us_per_entry; }},
    {"end to end p99 ms", "end_to_end_p99_ms", 3,
     [](const BenchReport& r) { return latency_ms(r.consumed.latency_ns, 0.99); }},
};

struct FigureRange {
  double median = 0, min = 0, max = 0;
};

std::optional<FigureRange> range_of(const SweepPoint& point, const SweepColumn& column) {
  std::vector<double> values;
  for (const BenchReport& run : point.runs)
    if (const RunFigure value = column.of(run); value && run.problem.empty())
      values.push_back(*value);
  if (values.empty()) return {};
  std::ranges::sort(values);
  const std::size_t count = values.size();
  return FigureRange{(values[(count - 1) / 2] + values[count / 2]) / 2, values.front(),
                     values.back()};
}

std::ptrdiff_t valid_runs(const SweepPoint& point) {
  return std::ranges::count(point.runs, std::string(), &BenchReport::problem);
}

/// Returns the parts of the settings that all measured points have in common.
std::string common_settings(const Sweep& sweep) {
  std::optional<std::vector<std::string>> common;
  for (const SweepPoint& point : sweep.points) {
    if (valid_runs(point) == 0) continue;
    const std::vector<std::string> own = setting_texts(point.runs.front());
    if (!common) common = own;
    std::erase_if(*common, [&](const auto& part) { return std::ranges::count(own, part) == 0; });
  }
  return common ? fmt::format("{}", fmt::join(*common, ", ")) : "";
}

/// A column is left out if no point has its figure.
void add_column(std::vector<std::vector<std::string>>& rows, const Sweep& sweep,
                const SweepColumn& column, const char* title, double FigureRange::* which) {
  const auto has_figure = [&](const SweepPoint& one) { return range_of(one, column).has_value(); };
  if (title == nullptr || std::ranges::none_of(sweep.points, has_figure)) return;
  rows.front().emplace_back(title);
  for (std::size_t i = 0; i < sweep.points.size(); ++i) {
    const std::optional<FigureRange> range = range_of(sweep.points[i], column);
    rows[i + 1].push_back(!range ? "-"
                          : column.decimals == 0
                              ? with_commas((*range).*which)
                              : fmt::format("{:.{}f}", (*range).*which, column.decimals));
  }
}

std::vector<std::string> verdicts_of(const Sweep& sweep) {
  return sweep.found.empty() ? sweep_verdicts(sweep) : std::vector{sweep.found};
}

/// Says once what holds for several runs.
std::string sweep_notes(const Sweep& sweep) {
  std::vector<std::string> notes;
  const auto note = [&](const std::string& text) {
    if (std::ranges::count(notes, text) == 0) notes.push_back(text);
  };
  for (const SweepPoint& point : sweep.points) {
    for (const BenchReport& run : point.runs) {
      if (!run.problem.empty()) {
        note(fmt::format("PROBLEM with {}: {}", sweep.name_of(point), run.problem));
        continue;
      }
      note(fmt::format("fsync {}: an entry is {}", run.fsync, durable_text(run.fsync)));
      if (const std::string policies = policies_text(run); !policies.empty())
        note("fsync differs: " + policies);
      if (run.refused + run.unknown + run.unsent > 0)
        note(fmt::format("with {}, not all entries were acknowledged", sweep.name_of(point)));
      if (run.tmpfs) note("WARNING: the data is in memory (tmpfs), so no write was durable");
    }
  }
  if (sweep.problem().empty()) note("read back: equal on all nodes, in every run");
  for (const std::string& verdict : verdicts_of(sweep)) note("verdict: " + verdict);
  std::string text;
  for (const std::string& one : notes) text += printable(one, kNoticeBytesMax) + "\n";
  return text;
}

/// A spreadsheet would run a text that begins like a formula, so such a text gets an apostrophe.
std::string csv_field(const std::string& given) {
  std::string text = printable(given, std::string::npos);
  if (text.find_first_of("=+-@") == 0) text.insert(0, "'");
  if (text.find_first_of("\",;") == std::string::npos) return text;
  std::string quoted = "\"";
  for (const char c : text) quoted.append(c == '"' ? 2 : 1, c);
  return quoted + '"';
}

Plot plot_of(const Sweep& sweep, const SweepColumn& column, const std::string& what) {
  const SweepAxis& first = sweep.axes.front();
  const std::size_t curves = sweep.points.size() / first.values.size();
  Plot plot;
  plot.title = fmt::format("{} by {}{}", what, first.name,
                           sweep.axes.size() == 2 ? " and " + sweep.axes.back().name : "");
  // The values need not be numbers, so each gets the same room.
  plot.x = {.label = first.name,
            .ticks = {{0, ""}, {static_cast<double>(first.values.size()), ""}}};
  plot.series.resize(curves);
  for (std::size_t i = 0; i < sweep.points.size(); ++i) {
    const SweepPoint& point = sweep.points[i];
    const std::size_t place = i / curves;
    const double x = static_cast<double>(place) + 0.5;
    if (i % curves == 0) plot.x.ticks.push_back({x, point.values.front()});
    PlotSeries& series = plot.series[i % curves];
    if (sweep.axes.size() == 2) series.name = sweep.axes.back().name + " " + point.values.back();
    if (const std::optional<FigureRange> range = range_of(point, column)) {
      series.points.push_back({x, range->median});
      series.ranges.push_back({x, range->min, range->max});
    }
  }
  return plot;
}

}  // namespace

std::string sweep_table(const Sweep& sweep) {
  std::vector<std::vector<std::string>> rows(1);
  for (const SweepAxis& axis : sweep.axes) rows.front().push_back(axis.name);
  rows.front().emplace_back("runs");
  for (const SweepPoint& point : sweep.points)
    rows.emplace_back(point.values).push_back(std::to_string(valid_runs(point)));
  for (const SweepColumn& column : kSweepColumns) {
    add_column(rows, sweep, column, column.title, &FigureRange::median);
    if (column.of != kRateColumn.of && column.of != kP99Column.of) continue;
    add_column(rows, sweep, column, "lowest", &FigureRange::min);
    add_column(rows, sweep, column, "highest", &FigureRange::max);
  }
  const std::string settings = printable(common_settings(sweep), kNoticeBytesMax);
  return (settings.empty() ? "" : settings + "; medians\n") + table_text(rows) + sweep_notes(sweep);
}

std::string sweep_csv(const Sweep& sweep) {
  std::string csv;
  for (const SweepAxis& axis : sweep.axes) csv += axis.name + ",";
  csv += "runs,";
  for (const SweepColumn& column : kSweepColumns)
    csv += fmt::format("{0},{0}_lowest,{0}_highest,", column.key);
  csv += "weakest_fsync,problem\r\n";
  for (const SweepPoint& point : sweep.points) {
    for (const std::string& value : point.values) csv += csv_field(value) + ",";
    csv += fmt::format("{},", valid_runs(point));
    for (const SweepColumn& column : kSweepColumns) {
      const std::optional<FigureRange> range = range_of(point, column);
      csv += range ? fmt::format("{:.4f},{:.4f},{:.4f},", range->median, range->min, range->max)
                   : ",,,";
    }
    csv +=
        fmt::format("{},{}\r\n", csv_field(valid_runs(point) > 0 ? point.runs.front().fsync : ""),
                    csv_field(point.runs.empty() ? "not measured" : point.runs.back().problem));
  }
  return csv;
}

Json sweep_json(const Sweep& sweep) {
  Json json;
  json["schema"] = kBenchSchema;
  for (const SweepAxis& axis : sweep.axes)
    json["sweep"].push_back({{"name", axis.name}, {"values", axis.values}});
  for (const SweepPoint& point : sweep.points) {
    Json& one = json["points"].emplace_back();
    for (std::size_t i = 0; i < sweep.axes.size(); ++i)
      one["values"][sweep.axes[i].name] = point.values[i];
    one["report"] = point.runs.empty() ? Json() : runs_json(point.runs);
  }
  json["verdicts"] = verdicts_of(sweep);
  const std::string problem = sweep.problem();
  json["problem"] = problem.empty() ? Json() : Json(problem);
  return json;
}

std::vector<Plot> sweep_plots(const Sweep& sweep) {
  Plot rate = plot_of(sweep, kRateColumn, "Throughput");
  rate.subtitle = common_settings(sweep);
  rate.y = {.label = "entries/s", .ticks = {}, .from_zero = true};
  Plot latency = plot_of(sweep, kP99Column, "Latency");
  latency.subtitle =
      "A point is the median of the runs. A bar goes from the lowest to the highest.";
  latency.y = {.label = "p99 latency (ms)", .logarithmic = true, .ticks = {}};
  Plot flushes = plot_of(sweep, kFlushesColumn, "Disk flushes");
  flushes.y = {.label = "flushes/s", .ticks = {}, .from_zero = true};
  if (sweep.p99_ms_max == 0) return {rate, latency, flushes};
  // The rates of a search are numbers.
  latency.x = {.label = "entries/s", .ticks = {}, .from_zero = true};
  latency.y_limit = {sweep.p99_ms_max, fmt::format("p99 of {:g} ms", sweep.p99_ms_max)};
  latency.series = {{.name = "p99", .points = {}}, {.name = "p50", .points = {}}};
  for (const SweepPoint& point : sweep.points) {
    const double x = point.runs.front().rate;
    const auto p99 = range_of(point, kP99Column), p50 = range_of(point, kSweepColumns[2]);
    if (!p99 || !p50) continue;
    latency.series[0].points.push_back({x, p99->median});
    latency.series[0].ranges.push_back({x, p99->min, p99->max});
    latency.series[1].points.push_back({x, p50->median});
  }
  latency.y.label = "latency (ms)";
  return {latency};
}

}  // namespace sluice::tools
