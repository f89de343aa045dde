#include "tools/bench/compare.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "tools/bench/figures.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/json.h"
#include "tools/cli/text_decoder.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

/// Three runs of equal programs lie apart by chance in one of ten comparisons, two in one of three.
constexpr double kRunsForVerdictMin = 3;

struct Spread {
  double median = 0, min = 0, max = 0, runs = 1;
};

/// Of the repeated runs in a report, or else of its one run.
Spread spread_of(const Json& report, const BenchFigure& figure) {
  const Json all = value_at(report, "/spread");
  const Json one = all.contains(figure.name) ? all.at(figure.name) : Json();
  const auto number = [&](std::string_view path, double otherwise) {
    const Json value = value_at(one, path);
    return value.is_number() ? value.get<double>() : otherwise;
  };
  return {number("/median", figure.value), number("/min", figure.value),
          number("/max", figure.value), number("/runs", 1)};
}

/// A path need not be UTF-8.
std::string option_text(const Json& value) {
  return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace

std::vector<Difference> differences(const Json& before, const Json& now) {
  std::vector<Difference> all;
  const std::vector<BenchFigure> old_figures = figures_of(before);
  for (const BenchFigure& figure : figures_of(now)) {
    const auto old_figure = std::ranges::find(old_figures, figure.name, &BenchFigure::name);
    if (old_figure == old_figures.end()) continue;
    const Spread was = spread_of(before, *old_figure), is = spread_of(now, figure);
    Difference& one = all.emplace_back(Difference{figure.name, was.median, is.median});
    if (std::min(was.runs, is.runs) >= kRunsForVerdictMin)
      one.beyond_spread = is.min > was.max || is.max < was.min;
  }
  return all;
}

std::vector<std::string> different_options(const Json& before, const Json& now) {
  std::vector<std::string> all;
  // Versions are what people compare. A report without a schema is from before schemas.
  for (const char* name : {"schema", "host", "kernel", "cores"}) {
    const Json old_value = value_at(before, fmt::format("/{}", name));
    const Json new_value = value_at(now, fmt::format("/{}", name));
    if (old_value != new_value)
      all.push_back(fmt::format("{}: {}, now {}", name,
                                old_value.is_null() ? "not known" : old_value.dump(),
                                new_value.dump()));
  }
  const Json old_options = value_at(before, "/options"), new_options = value_at(now, "/options");
  // A report of an older version lacks options, and either one can be the older.
  Json any_options = new_options.is_object() ? new_options : Json::object();
  for (const auto& [name, value] : old_options.items()) any_options.emplace(name, Json());
  for (const auto& [name, value] : any_options.items()) {
    const Json old_value = old_options.contains(name) ? old_options.at(name) : Json();
    if (name != "data_dir" && old_value != value)
      all.push_back(
          fmt::format("{}: {}, now {}", name, option_text(old_value), option_text(value)));
  }
  return all;
}

std::string compare_table(const Json& before, const Json& now) {
  std::string table = fmt::format("{:<30}{:>14}{:>14}{:>9}\n", "", "before", "now", "ratio");
  bool repeated = false;
  for (const Difference& one : differences(before, now)) {
    repeated |= one.beyond_spread.has_value();
    table += fmt::format("{:<30}{:>14.3f}{:>14.3f}{:>9}{}\n", one.name, one.before, one.now,
                         one.before == 0 ? "-" : fmt::format("{:.2f}", one.ratio()),
                         one.beyond_spread.value_or(false) ? " *" : "");
  }
  for (const std::string& option : different_options(before, now))
    table += fmt::format("not measured alike: {}\n", printable(option, kNoticeBytesMax));
  for (const char* name : {"version", "commit", "date"}) {
    const Json old_value = value_at(before, fmt::format("/{}", name));
    const Json new_value = value_at(now, fmt::format("/{}", name));
    if (!old_value.is_string() || !new_value.is_string()) continue;
    const std::string line = fmt::format("{}: {}, now {}", name, old_value.get<std::string>(),
                                         new_value.get<std::string>());
    table += printable(line, kNoticeBytesMax) + "\n";
  }
  table += repeated ? "Medians. *: all runs of one report lie above all runs of the other. The "
                      "other ratios can "
                      "be noise, and so can these if the machine changed in between.\n"
                    : "One run against one run: on most machines a ratio within 0.9 to 1.1 "
                      "(percentiles beyond "
                      "p99: 0.5 to 2) says nothing. Repeat both with --runs 5.\n";
  return table;
}

Json compare_json(const Json& before, const Json& now) {
  Json json = Json::object();
  for (const Difference& one : differences(before, now))
    json[one.name] = {{"before", one.before},
                      {"now", one.now},
                      {"ratio", one.before == 0 ? Json() : Json(one.ratio())},
                      {"beyond_spread", one.beyond_spread ? Json(*one.beyond_spread) : Json()}};
  return json;
}

Json read_report(const std::string& path, const char* option) {
  const std::optional<std::string> bytes = read_text_file(path);
  if (!bytes) throw UsageError(fmt::format("{}: cannot read {}", option, path));
  const std::optional<std::string> text = text_in(*bytes);
  if (!text) throw UsageError(fmt::format("{}: {} {}", option, path, kNoText));
  Json json = Json::parse(*text, nullptr, /*allow_exceptions=*/false);
  if (json.contains("sweep"))
    throw UsageError(
        fmt::format("{}: {} has a sweep: take the \"report\" of one of its points", option, path));
  if (!json.is_object() || !value_at(json, "/entries_per_s").is_number())
    throw UsageError(
        fmt::format("{}: {} is not what \"sluice bench --json\" prints", option, path));
  if (const Json problem = value_at(json, "/problem"); problem.is_string())
    throw UsageError(fmt::format("{}: the run of {} is not valid: {}", option, path,
                                 printable(problem.get<std::string>(), kNoticeBytesMax)));
  return json;
}

}  // namespace sluice::tools
