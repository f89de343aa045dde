#include "tools/bench/sweep.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <exception>
#include <optional>
#include <string_view>
#include <utility>

#include "tools/bench/run.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

constexpr std::size_t kSweepPointsMax = 100;

std::vector<SweepAxis> parse_axes(const std::vector<std::string>& words) {
  std::vector<SweepAxis> axes;
  for (std::string word : words) {
    // A policy such as interval=10ms is a value.
    if (const auto equals = word.find('='); equals != word.npos && !word.starts_with("interval=")) {
      axes.push_back({word.substr(0, equals), {}});
      std::ranges::replace(axes.back().name, '_', '-');
      word.erase(0, equals + 1);
    }
    if (axes.empty() || word.empty())
      throw UsageError("write NAME=a,b,c, such as fsync=always,interval=10ms,never");
    if (std::ranges::count(axes.back().values, word) > 0)
      throw UsageError(fmt::format("{} has the value {} twice", axes.back().name, word));
    axes.back().values.push_back(word);
  }
  for (const SweepAxis& axis : axes) {
    // Rates are mostly in the thousands, so 2,500 is rather one rate than two.
    if (axis.name == "rate" && axis.values.size() == 2 && axis.values[0].size() < 3 &&
        axis.values[1].size() == 3)
      throw UsageError(
          fmt::format("rate={0},{1} is ambiguous: write {0}{1} for one rate, or {1},{0} for two",
                      axis.values[0], axis.values[1]));
  }
  if (axes.size() > 2)
    throw UsageError(fmt::format("choose one or two options, not {}", axes.size()));
  if (axes.size() == 2 && axes[0].name == axes[1].name)
    throw UsageError(fmt::format("{} is named twice", axes[0].name));
  return axes;
}

/// Adds the default of a setting unless it is there, so that a verdict can say if a change pays.
void add_default(SweepAxis& axis, const BenchArguments& base) {
  const std::pair<std::string_view, std::string> defaults[] = {
      {"fsync", "always"},
      {"commit-bytes", "auto"},
      {"commit-wait", "auto"},
      {"writes-inflight-max", "4"},
      {"inflight-bytes-max", "8MiB"},
      {"linger", "0"},
      {"compression", "none"},
      {"client-batch-bytes", size_text(base.batch_bytes_max())}};
  const auto* const usual =
      std::ranges::find_if(defaults, [&](const auto& each) { return each.first == axis.name; });
  if (usual == std::end(defaults)) return;
  const auto given = std::ranges::find_if(axis.values, [&](const std::string& value) {
    const std::optional<std::uint64_t> number = parse_size(usual->second);
    return value == usual->second || (number && parse_size(value) == number) ||
           (number == 0U && parse_duration(value) == 0U);
  });
  axis.usual = given != axis.values.end() ? *given : axis.values.emplace_back(usual->second);
}

void check_count(const std::vector<SweepAxis>& axes) {
  std::size_t count = 1;
  for (const SweepAxis& axis : axes) count *= axis.values.size();
  if (count > kSweepPointsMax)
    throw UsageError(fmt::format("{} combinations are more than {}", count, kSweepPointsMax));
}

std::vector<SweepPoint> combine(const std::vector<SweepPoint>& points, const SweepAxis& axis) {
  std::vector<SweepPoint> combined;
  for (const SweepPoint& point : points) {
    for (const std::string& value : axis.values) {
      combined.push_back(point);
      combined.back().values.push_back(value);
      combined.back().arguments.assign(axis.name, value);
    }
  }
  return combined;
}

}  // namespace

bool Sweep::has_axis(std::string_view name) const {
  return std::ranges::any_of(axes, [&](const SweepAxis& axis) { return axis.name == name; });
}

bool Sweep::is_of_load(const SweepAxis& axis) {
  static constexpr std::string_view kOfLoad[] = {
      "rate", "outstanding", "entry-bytes", "content",          "groups",
      "skew", "clients",     "consumers",   "idle-connections", "nodes"};
  return std::ranges::contains(kOfLoad, axis.name);
}

std::string Sweep::name_of(const SweepPoint& point) const {
  std::string text;
  for (std::size_t i = 0; i < axes.size(); ++i)
    text += fmt::format("{}{}={}", i == 0 ? "" : ", ", axes[i].name, point.values[i]);
  return text;
}

std::string Sweep::problem() const {
  for (const SweepPoint& point : points) {
    if (!point.runs.empty() && !point.runs.back().problem.empty())
      return fmt::format("{}: {}", name_of(point), point.runs.back().problem);
  }
  return "";
}

Sweep plan_sweep(const BenchArguments& base, const std::vector<std::string>& words) {
  Sweep sweep;
  sweep.points.emplace_back().arguments = base;
  try {
    sweep.axes = parse_axes(words);
    check_count(sweep.axes);
    for (SweepAxis& axis : sweep.axes) add_default(axis, base);
    for (const SweepAxis& axis : sweep.axes) sweep.points = combine(sweep.points, axis);
    for (const SweepAxis& axis : sweep.axes) {
      if (const std::string why = why_idle(sweep, axis.name); !why.empty())
        throw UsageError(fmt::format("{} has no effect {}", axis.name, why));
    }
  } catch (const UsageError& error) {
    throw UsageError(fmt::format("--sweep: {}", error.what()));
  }
  for (SweepPoint& point : sweep.points) {
    try {
      point.settings = point.arguments.settings();
    } catch (const UsageError& error) {
      if (sweep.axes.empty()) throw;
      throw UsageError(fmt::format("--sweep: with {}: {}", sweep.name_of(point), error.what()));
    }
  }
  return sweep;
}

std::string why_idle(const Sweep& sweep, std::string_view name) {
  std::string why;
  for (const SweepPoint& point : sweep.points) {
    why = point.arguments.why_no_effect(name);
    if (why.empty()) break;
  }
  return why;
}

void run_sweep(Sweep& sweep, std::uint32_t rounds,
               const std::function<BenchReport(const SweepPoint&)>& measure) {
  const std::size_t count = rounds * sweep.points.size();
  for (std::size_t number = 0; number < count; ++number) {
    SweepPoint& point = sweep.points[number % sweep.points.size()];
    if (!point.runs.empty() && !point.runs.back().problem.empty()) continue;
    fmt::print(stderr, "run {} of {}: {}\n", number + 1, count, sweep.name_of(point));
    point.settings.force |= number > 0;  // the entries are those of the earlier runs
    try {
      point.runs.push_back(measure(point));
    } catch (const std::exception& error) {
      point.runs.push_back(failed_run(point.settings, error));
    }
    if (point.runs.back().interrupted || point.runs.back().not_equal) return;
  }
}

}  // namespace sluice::tools
