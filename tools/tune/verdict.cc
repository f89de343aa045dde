#include "tools/tune/verdict.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/tune/choice.h"

namespace sluice::tools {
namespace {

/// Names the acknowledged entries that a power failure of a majority can take.
std::string loss_text(const std::string& fsync) {
  if (fsync == "always") return "nothing";
  if (fsync == "never") return "what the operating system has not written, often the last 30 s";
  return "the last " + fsync.substr(fsync.find('=') + 1);
}

/// The differences to the chosen result that are more than noise, as shares.
struct ProvenChange {
  std::optional<double> entries_per_s;
  std::optional<double> p99;
};

ProvenChange proven_change(const TuneResult& one, const TuneResult& chosen) {
  ProvenChange change;
  if (!is_confirmed(one) || !is_confirmed(chosen)) return change;
  if (has_more_throughput(one, chosen) || has_more_throughput(chosen, one))
    change.entries_per_s = one.entries_per_s / chosen.entries_per_s - 1;
  if (has_lower_p99(one, chosen) || has_lower_p99(chosen, one))
    change.p99 = one.p99_ms / chosen.p99_ms - 1;
  return change;
}

std::string gain_text(const TuneResult& one, const TuneResult& chosen) {
  if (one.point == chosen.point) return "-";
  if (!is_confirmed(one) || !is_confirmed(chosen)) return "not known (too few runs)";
  const auto [entries_per_s, p99] = proven_change(one, chosen);
  if (!entries_per_s && !p99)
    return fmt::format("none (within {:.0f} % entries/s, {:.0f} % p99)",
                       noise_of(one, chosen) * 100, p99_noise_of(one, chosen) * 100);
  std::string text = entries_per_s ? fmt::format("{:+.0f} % entries/s", *entries_per_s * 100) : "";
  if (p99) text += fmt::format("{}{:+.0f} % p99", text.empty() ? "" : ", ", *p99 * 100);
  return text;
}

std::vector<std::string> compared_row(const std::string& name, const TuneResult& one,
                                      const TuneResult& chosen) {
  return {name, with_commas(one.entries_per_s), fmt::format("{:.3f}", one.p99_ms),
          gain_text(one, chosen)};
}

std::string unmet_text(const TuneResult& chosen, const TuneGoal& goal) {
  const std::string best = fmt::format("the best is {} entries/s with a p99 of {:.3g} ms",
                                       with_commas(chosen.entries_per_s), chosen.p99_ms);
  if (!reaches_rate(chosen, goal))
    return fmt::format("no setting reaches {} entries/s: {}\n", with_commas(goal.entries_per_s_min),
                       best);
  return goal.entries_per_s_min > 0
             ? fmt::format("no setting reaches {} entries/s with a p99 of {:g} ms: {}\n",
                           with_commas(goal.entries_per_s_min), goal.p99_ms_max, best)
             : fmt::format("no setting reaches a p99 of {:g} ms: {}\n", goal.p99_ms_max, best);
}

/// The table can have a row within the target that does not count. Says why.
std::string ignored_rows_text(const TuneReport& report) {
  const auto is_within = [&](const TuneResult& one) {
    return is_eligible(one) && meets(one, report.goal);
  };
  if (std::ranges::none_of(report.results, is_within)) return "";
  return report.results.at(report.chosen).point.rate > 0
             ? "rows within the target do not count: they are closed loops, or their gain over the "
               "defaults could be noise\n"
             : "rows within the target do not count: their gain over the defaults could be noise\n";
}

/// The gains of the policies count from `always`, which a running cluster need not have.
TuneResult safest_policy(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  const std::vector<TuneResult> all = policies(report.results, chosen);
  return all.empty() ? chosen : all.front();
}

std::string advice_if_loss_is_allowed(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  const auto taken = policy_if_loss_is_allowed(report.results, chosen, report.goal);
  if (!taken) return "not known, the policies have too few runs; give more --seconds";
  const TuneResult safest = safest_policy(report);
  if (taken->point == safest.point)
    return "fsync always too, no other policy serves the goal better beyond the spread of the runs";
  const char* const target = meets(safest, report.goal)   ? ""
                             : meets(*taken, report.goal) ? "; it reaches the target"
                                                          : "; it misses the target too";
  return fmt::format("fsync {}, {}{}", taken->point.fsync, gain_text(*taken, safest), target);
}

}  // namespace

std::string load_text(const TunePoint& point) {
  return point.rate > 0 ? fmt::format("an open loop at {} entries/s", with_commas(point.rate))
                        : fmt::format("{} outstanding", point.outstanding);
}

std::string target_verdict(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  std::string text;
  if (!is_confirmed(chosen))
    text = fmt::format("these figures come from {} only: give more --seconds\n",
                       counted(chosen.runs, "run"));
  if (!is_met(report)) return text + ignored_rows_text(report) + unmet_text(chosen, report.goal);
  if (!meets_in_every_run(chosen, report.goal))
    text += fmt::format(
        "the median of {} reaches the target, but not every run: the worst figures are {} "
        "entries/s and a p99 of {:.3g} ms\n",
        counted(chosen.runs, "run"), with_commas(chosen.entries_per_s_lowest),
        chosen.p99_ms_highest);
  return text;
}

bool changes_settings(const TuneReport& report) {
  const TunePoint& point = report.results.at(report.chosen).point;
  return point != defaults_at(point, report.start());
}

std::string defaults_verdict(const TuneReport& report) {
  if (changes_settings(report)) return "";
  const bool tried = std::ranges::any_of(report.results, [&](const TuneResult& one) {
    return is_eligible(one) && one.point != defaults_at(one.point, report.start());
  });
  return fmt::format(
      "nothing new: {}, because {}{}\n",
      report.cluster ? "the cluster needs no 'sluice config set'"
                     : "the file has only default settings",
      tried ? "no other one was better beyond the spread of the runs" : "no other one was measured",
      report.complete ? "" : "; give more --seconds");
}

std::string batch_verdict(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  const std::vector<TuneResult> sizes = batch_sizes(report.results, chosen);
  const TunePoint usual = defaults_at(chosen.point, report.start());
  if (sizes.size() < 2 && chosen.point.client_batch_bytes == usual.client_batch_bytes) return "";
  std::vector<std::vector<std::string>> rows{{"BATCH", "ENTRIES/S", "P99 MS", "GAIN"}};
  for (const TuneResult& one : sizes)
    rows.push_back(compared_row(size_text(one.point.client_batch_bytes), one, chosen));
  std::string text =
      table_text(rows) + "clients' batch size: " + size_text(chosen.point.client_batch_bytes);
  const std::uint64_t smallest = smallest_equal_batch(report.results, chosen, report.goal);
  if (smallest < chosen.point.client_batch_bytes)
    text += fmt::format("; the smallest among equals is {}, which also limits the size of an entry",
                        size_text(smallest));
  return text + "\n\n";
}

std::string policy_verdict(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  if (report.cluster && !report.cluster->why_policy_stays.empty()) {
    return fmt::format(
        "the fsync policies are not compared, and the cluster keeps fsync {}: {}, and a trial "
        "would change the policy of all groups. 'sluice tune' without --cluster compares them\n\n",
        chosen.point.fsync, report.cluster->why_policy_stays);
  }
  std::vector<std::vector<std::string>> rows{
      {"FSYNC", "ENTRIES/S", "P99 MS", "GAIN", "A POWER FAILURE OF A MAJORITY CAN TAKE"}};
  for (const TuneResult& one : policies(report.results, chosen)) {
    rows.push_back(compared_row(one.point.fsync, one, safest_policy(report)));
    rows.back().push_back(loss_text(one.point.fsync));
  }
  return fmt::format(
      "{}if no acknowledged entry may be lost (payments): fsync always\n"
      "if the newest entries may be lost (telemetry): {}\n\n",
      rows.size() < 3 ? "" : table_text(rows), advice_if_loss_is_allowed(report));
}

Json policies_json(const TuneReport& report) {
  const TuneResult& chosen = report.results.at(report.chosen);
  Json all = Json::array();
  for (const TuneResult& one : policies(report.results, chosen)) {
    const auto [entries_per_s, p99] = proven_change(one, safest_policy(report));
    all.push_back({{"fsync", one.point.fsync},
                   {"can_lose", loss_text(one.point.fsync)},
                   {"met", meets(one, report.goal)},
                   {"entries_per_s_change", entries_per_s ? Json(*entries_per_s) : Json()},
                   {"p99_change", p99 ? Json(*p99) : Json()}});
  }
  return all;
}

std::string compression_verdict(const TuneReport& report) {
  const std::optional<TuneResult> best = best_codec(report.codecs, report.goal);
  if (!best) return "whether compression pays is not known: give more --seconds\n\n";
  std::vector<std::vector<std::string>> rows{{"COMPRESSION", "ENTRIES/S", "P99 MS", "GAIN"}};
  for (const TuneResult& one : report.codecs)
    rows.push_back(compared_row(one.point.compression, one, report.codecs.front()));
  const std::string& codec = best->point.compression;
  return fmt::format("{}for {}, compression {}\n\n", table_text(rows),
                     report.has_own_content ? "your entries" : "entries like JSON",
                     codec == "none" ? "does not pay in speed here; it still saves disk space"
                                     : "pays: give the clients --compression " + codec);
}

Json codecs_json(const TuneReport& report) {
  Json all = Json::array();
  if (!best_codec(report.codecs, report.goal)) return all;
  for (const TuneResult& one : report.codecs) {
    const auto [entries_per_s, p99] = proven_change(one, report.codecs.front());
    all.push_back({{"compression", one.point.compression},
                   {"entries_per_s", one.entries_per_s},
                   {"p99_ms", one.p99_ms},
                   {"entries_per_s_change", entries_per_s ? Json(*entries_per_s) : Json()},
                   {"p99_change", p99 ? Json(*p99) : Json()}});
  }
  return all;
}

}  // namespace sluice::tools
