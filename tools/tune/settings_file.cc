#include "tools/tune/settings_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>

#include "tools/cli/sizes.h"
#include "tools/client/setting_text.h"
#include "tools/tune/choice.h"
#include "tools/tune/knobs.h"
#include "tools/tune/verdict.h"
#include "wire/shell_word.h"

namespace sluice::tools {
namespace {

std::string file_heading(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  std::string text = fmt::format(
      "# Made by `sluice tune` for {}{}{}.\n"
      "# Measured: {} entries/s, p50 {:.3f} ms, p99 {:.3f} ms, {},\n"
      "# entries of {} bytes, {}{}, {:.1f} s at each point.\n",
      goal_text(report.goal), is_met(report) ? "" : ", which no setting reaches here",
      report.complete ? "" : " (the search was cut short)", with_commas(chosen.entries_per_s),
      chosen.p50_ms, chosen.p99_ms, tuned_nodes_text(report, "one machine"), report.entry_bytes,
      chosen.point.rate > 0 ? "" : "closed loop of ", load_text(chosen.point), report.seconds_each);
  if (!report.cluster) {
    text += fmt::format("# Disk: {}{}; {}.\n", report.disk.filesystem,
                        report.disk.device.empty() ? "" : " on " + report.disk.device,
                        cache_promise(report.disk));
  }
  return text +
         "#\n"
         "# Each command of sluice takes this file as it is, with --config. A node's own options\n"
         "# (node_id, cluster_id, data_dir, listen, peers) stand on the command line, or in a\n"
         "# table [serve] at the end of this file.\n\n";
}

std::string setting_line(const TuneKnob& knob, const TunePoint& point) {
  std::string key(knob.setting ? rule_of(*knob.setting)->name : "client-batch-bytes");
  std::ranges::replace(key, '-', '_');
  const char* const quote = knob.setting == ClusterSetting::kWritesInflightMax ? "" : "\"";
  return fmt::format("# {0}\n{1} = {2}{3}{2}\n", knob.meaning, key, quote, knob.text_in(point));
}

std::string table_for_bench(const TuneReport& report, const TunePoint& point) {
  std::string text = fmt::format(
      "# The load at which this was measured, for `sluice bench` alone.\n"
      "[bench]\n{}outstanding = {}\nnodes = {}\n",
      report.load_lines.empty() ? fmt::format("entry_bytes = {}\n", report.entry_bytes)
                                : report.load_lines,
      point.outstanding, std::min(report.nodes, kTuneNodesMax));
  if (report.shards > 1) text += fmt::format("shards = {}\n", report.shards);
  if (const std::uint32_t groups = report.groups != 0 ? report.groups : report.shards; groups > 1)
    text += fmt::format("groups = {}\n", groups);
  if (point.rate > 0) text += fmt::format("rate = {:.0f}\n", point.rate);
  if (point.batch_bytes_max != TunePoint().batch_bytes_max) {
    text += fmt::format(
        "# Entries of this size need at least this limit on the nodes and the clients too.\n"
        "batch_bytes_max = \"{}\"\n",
        size_text(point.batch_bytes_max));
  }
  return text;
}

}  // namespace

ClusterSettings chosen_settings(const TuneReport& report) {
  return changed_settings(report.results.at(report.chosen).point, report.usual);
}

std::string tune_toml(const TuneReport& report) {
  const TunePoint& point = report.results.at(report.chosen).point;
  const TunePoint usual = defaults_at(point, report.start());
  std::string text = file_heading(report), of_clients;
  if (!changes_settings(report)) text += "# " + defaults_verdict(report) + "\n";
  text += fmt::format(
      "# The policy of the measurements. Only `always` can lose nothing that was acknowledged\n"
      "# (sluice serve --help).\n"
      "# fsync = \"{}\"\n\n",
      point.fsync);
  for (const TuneKnob& knob : kTuneKnobs) {
    if (point.*knob.value == usual.*knob.value) continue;
    if (knob.setting) text += setting_line(knob, point) + "\n";
    if (!knob.setting) of_clients += setting_line(knob, point);
  }
  return text + table_for_bench(report, point) + of_clients;
}

std::string config_set_line(const ClusterSettings& settings, const ClusterOptions& cluster) {
  std::string line =
      fmt::format("sluice config set {} --cluster {} --cluster-id {}", settings_text(settings),
                  shell_word(fmt::format("{}", fmt::join(cluster.cluster, ","))),
                  shell_word(cluster.cluster_id));
  for (const std::string& word : cluster.login.arguments()) line += " " + shell_word(word);
  return line;
}

}  // namespace sluice::tools
