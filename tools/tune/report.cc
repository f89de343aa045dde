#include "tools/tune/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "tools/bench/report.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/client/setting_text.h"
#include "tools/tune/choice.h"
#include "tools/tune/disk_report.h"
#include "tools/tune/verdict.h"

namespace sluice::tools {
namespace {

constexpr std::size_t kColumns = 64, kRows = 14;

bool is_front(const std::vector<TuneResult>& front, const TuneResult& one) {
  return std::ranges::any_of(front, [&](const TuneResult& r) { return r.point == one.point; });
}

/// Position on an axis of `cells`.
std::size_t cell(double value, double low, double high, std::size_t cells) {
  if (high <= low) return 0;
  const double share = std::clamp((value - low) / (high - low), 0.0, 1.0);
  return static_cast<std::size_t>(share * static_cast<double>(cells - 1) + 0.5);
}

std::string points_table(const TuneReport& report) {
  std::vector<std::size_t> order(report.results.size());
  for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
  std::ranges::sort(order, std::greater(),
                    [&](std::size_t i) { return report.results[i].entries_per_s; });
  std::string table = fmt::format("  {:>12}{:>10}{:>10}{:>13}{:>10}{:>8}{:>10}  {:<15}{:>8}{:>7}\n",
                                  "entries/s", "p50 ms", "p99 ms", "outstanding", "batch", "depth",
                                  "window", "fsync", "commit", "wait");
  for (const std::size_t i : order) {
    const TuneResult& one = report.results[i];
    const std::string figures =
        one.entries_per_s > 0 ? fmt::format("{:>12}{:>10.3f}{:>10.3f}",
                                            with_commas(one.entries_per_s), one.p50_ms, one.p99_ms)
                              : fmt::format("{:>32}", "could not be measured");
    const std::string load =
        one.point.rate > 0 ? "open-loop" : std::to_string(one.point.outstanding);
    table += fmt::format(
        "{} {}{:>13}{:>10}{:>8}{:>10}  {:<15}{:>8}{:>7}\n", i == report.chosen ? "*" : " ", figures,
        load, size_text(one.point.client_batch_bytes), one.point.writes_inflight_max,
        size_text(one.point.inflight_bytes_max), one.point.fsync,
        setting_value_text(ClusterSetting::kCommitBytes, one.point.commit_bytes),
        setting_value_text(ClusterSetting::kCommitWaitUs, one.point.commit_wait_us));
  }
  return table;
}

}  // namespace

std::string goal_text(const TuneGoal& goal) {
  const std::string latency =
      goal.p99_ms_max > 0 ? fmt::format("p99 at most {:g} ms", goal.p99_ms_max) : "";
  if (goal.entries_per_s_min <= 0)
    return latency.empty() ? "most throughput" : latency + ", then throughput";
  return fmt::format("at least {} entries/s{}, then latency", with_commas(goal.entries_per_s_min),
                     latency.empty() ? "" : " with a " + latency);
}

std::string tuned_nodes_text(const TuneReport& report, std::string_view machine) {
  const std::string nodes = counted(report.nodes, "node");
  return report.cluster ? fmt::format("{} of cluster {}", nodes, report.cluster->name)
                        : fmt::format("{} on {}", nodes, machine);
}

bool is_met(const TuneReport& report) {
  return meets(report.results.at(report.chosen), report.goal);
}

std::string curve_text(const TuneReport& report) {
  std::vector<TuneResult> shown;
  for (const TuneResult& one : report.results)
    if (is_eligible(one)) shown.push_back(one);
  if (shown.empty()) return {};
  const auto front = frontier(shown);
  double right = 0, low = 1e300, high = 0;
  for (const TuneResult& one : shown) {
    right = std::max(right, one.entries_per_s);
    low = std::min(low, std::max(one.p99_ms, 1e-3));
    high = std::max(high, std::max(one.p99_ms, 1e-3));
  }
  std::vector<std::string> rows(kRows, std::string(kColumns, ' '));
  const auto put = [&](const TuneResult& one, char mark) {
    const std::size_t x = cell(one.entries_per_s, 0, right, kColumns);
    const double y = std::log(std::max(one.p99_ms, 1e-3));
    rows[kRows - 1 - cell(y, std::log(low), std::log(high), kRows)][x] = mark;
  };
  for (const TuneResult& one : shown)
    if (!is_front(front, one)) put(one, '.');
  for (const TuneResult& one : front) put(one, 'o');
  put(report.results.at(report.chosen), '*');

  std::string text = "  p99 ms (logarithmic)\n";
  for (std::size_t row = 0; row < kRows; ++row) {
    const std::string label = row == 0           ? fmt::format("{:.3g}", high)
                              : row == kRows - 1 ? fmt::format("{:.3g}", low)
                                                 : "";
    std::string line = rows[row];
    line.erase(line.find_last_not_of(' ') + 1);
    text += fmt::format("{:>9} |{}\n", label, line);
  }
  text += fmt::format("{:>9} +{}\n", "", std::string(kColumns, '-'));
  text += fmt::format("{:>11}{:<{}}{:>10} entries/s\n", "0", "", kColumns - 14, with_commas(right));
  text += "  * chosen   o beaten by no other point in both   . the others\n";
  return text;
}

std::string tune_text(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  std::string text = fmt::format("\n{}\n{}\n{}{}{}{}", curve_text(report), points_table(report),
                                 batch_verdict(report), policy_verdict(report),
                                 compression_verdict(report), target_verdict(report));
  text += defaults_verdict(report);
  text += fmt::format(
      "{} {}: {} entries/s, p50 {:.3f} ms, p99 {:.3f} ms with {} ({}, "
      "entries of {} bytes{})\n",
      is_met(report) ? "chosen for" : "closest to", goal_text(report.goal),
      with_commas(chosen.entries_per_s), chosen.p50_ms, chosen.p99_ms, load_text(chosen.point),
      tuned_nodes_text(report, "this machine"), report.entry_bytes,
      report.complete ? "" : "; the search was cut short");
  if (!report.cluster || report.cluster->config_set.empty()) return text;
  return fmt::format("{}\n{}:\n{}\n", text,
                     report.cluster->applied ? "the cluster has these settings now, as after"
                                             : "to give the cluster these settings, run",
                     report.cluster->config_set);
}

Json tune_json(const TuneReport& report) {
  const auto result_json = [](const TuneResult& one) {
    Json json = point_json(one.point);
    json["entries_per_s"] = one.entries_per_s;
    json["p50_ms"] = one.p50_ms;
    json["p99_ms"] = one.p99_ms;
    json["runs"] = one.runs;
    json["spread"] = one.spread;
    json["p99_spread"] = one.p99_spread;
    return json;
  };
  const TuneResult& chosen = report.results.at(report.chosen);
  Json json;
  json["goal"] = goal_text(report.goal);
  json["met"] = is_met(report);
  json["complete"] = report.complete;
  json["changes_settings"] = changes_settings(report);
  json["entry_bytes"] = report.entry_bytes;
  json["nodes"] = report.nodes;
  json["shards"] = report.shards;
  json["disk"] = report.cluster ? Json() : probe_json(report.disk, report.probes);
  json["chosen"] = result_json(chosen);
  Json& points = json["points"] = Json::array();
  for (const TuneResult& one : report.results) points.push_back(result_json(one));
  json["met_in_every_run"] = meets_in_every_run(chosen, report.goal);
  json["smallest_equal_batch_bytes"] = smallest_equal_batch(report.results, chosen, report.goal);
  json["policies"] = policies_json(report);
  const auto lossy = policy_if_loss_is_allowed(report.results, chosen, report.goal);
  json["fsync_if_loss_is_allowed"] = lossy ? Json(lossy->point.fsync) : Json();
  json["codecs"] = codecs_json(report);
  const auto codec = best_codec(report.codecs, report.goal);
  json["compression"] = codec ? Json(codec->point.compression) : Json();
  if (report.cluster) {
    const auto or_null = [](const std::string& text) { return text.empty() ? Json() : Json(text); };
    json["cluster_id"] = report.cluster->name;
    json["config_set"] = or_null(report.cluster->config_set);
    json["applied"] = report.cluster->applied;
    json["why_policies_are_not_compared"] = or_null(report.cluster->why_policy_stays);
  }
  return json;
}

}  // namespace sluice::tools
