#include "tools/backup/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "engine/notice.h"
#include "tools/backup/exact_moment.h"
#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"

namespace sluice::tools::backup {
namespace {

void print_json(const Json& json) {
  fmt::print("{}\n", json.dump(-1, ' ', false, Json::error_handler_t::replace));
}

void print_problems(const std::vector<std::string>& lines) {
  for (const std::string& line : lines) fmt::print(stderr, "{}\n", line);
}

Json groups_json(const std::vector<GroupId>& groups) {
  Json json = Json::array();
  for (const GroupId group : groups) json.push_back(group.value());
  return json;
}

Json gap_json(const Gap& gap) {
  Json json = {{"group", gap.group.value()},
               {"first", gap.first.value()},
               {"last", gap.last.value()},
               {"offsets", gap.of_offsets}};
  if (gap.is_deleted) json["deleted"] = true;
  return json;
}

/// The fields that all objects have.
Json directory_json(const Manifest& manifest, const std::vector<std::string>& errors) {
  return {{"ok", errors.empty()},
          {"errors", errors},
          {"cluster", manifest.cluster},
          {"time", exact_moment_text(manifest.time_ns)},
          {"size_bytes", stored_bytes(manifest)}};
}

/// Returns the number of logs that reach the last run.
std::size_t count_current(const Manifest& manifest) {
  std::size_t count = manifest.logs.size();
  for (const GroupId group : manifest.missed) count -= manifest.logs.count(group);
  return count;
}

void add_expired(const Expired& expired, Json& json) {
  json["expired_runs"] = expired.runs;
  json["freed_bytes"] = expired.freed_bytes;
  json["held_runs"] = expired.held_runs;
}

void warn_of_expiry(const Expired& expired) {
  if (expired.held_runs > 0)
    fmt::print(stderr,
               "--keep-age keeps {} more, because it counts back from the cluster's newest entry, "
               "of {}. Check the clocks. If the cluster is idle, append an entry, or expire with "
               "--keep-runs alone\n",
               counted(expired.held_runs, "run"), moment_text(expired.newest_entry_ns));
  if (expired.files_remain)
    fmt::print(stderr,
               "another command reads the directory: the next expiry deletes the old files\n");
}

void print_expired(const Expired& expired, const Manifest& manifest) {
  if (expired.runs == 0) return fmt::print("no run has expired\n");
  fmt::print("expired {} ({}): the oldest run is of {}\n", counted(expired.runs, "run"),
             rounded_size(expired.freed_bytes), exact_moment_text(manifest.oldest_ns));
}

std::string unread_text(const RunReport& run) {
  if (run.old_parts_read == run.old_parts) return "";
  if (run.old_parts_read == 0) return " (earlier files: only sizes checked)";
  return fmt::format(" ({} of {} earlier files: only sizes checked)",
                     run.old_parts - run.old_parts_read, run.old_parts);
}

Json run_json(const RunReport& run) {
  std::vector<std::string> errors = run.errors;
  for (std::string& shortfall : run.shortfalls()) errors.push_back(std::move(shortfall));
  Json json = directory_json(run.manifest, errors);
  json["groups"] = count_current(run.manifest);
  json["added_entries"] = run.entries;
  json["added_bytes"] = run.added_bytes;
  json["verified"] = run.old_parts_read == run.old_parts ? "all"
                     : run.old_parts_read == 0           ? "new"
                                                         : "some";
  json["damage"] = run.damage;
  add_expired(run.expired, json);
  json["left_out"] = groups_json(run.manifest.missed);
  json["torn"] = groups_json(run.manifest.torn);
  json["failed"] = Json::array();
  for (const auto& [group, why] : run.failed)
    json["failed"].push_back({{"group", group.value()}, {"reason", why}});
  json["gaps"] = Json::array();
  for (const Gap& gap : run.manifest.gaps) json["gaps"].push_back(gap_json(gap));
  return json;
}

Json period_json(const Period& period) {
  return {{"from", exact_moment_text(period.from_ns)}, {"to", exact_moment_text(period.to_ns)}};
}

std::string period_text(const Period& period) {
  return fmt::format("from {} to {}", exact_moment_text(period.from_ns),
                     exact_moment_text(period.to_ns));
}

Json history_json(const Manifest& manifest, const History& history,
                  const std::vector<std::string>& errors) {
  Json json = directory_json(manifest, errors);
  json["damage"] = history.damage;
  for (const char* list : {"runs", "torn", "gaps", "compacted", "restorable"})
    json[list] = Json::array();
  for (const History::Run& run : history.runs) {
    json["runs"].push_back({{"time", exact_moment_text(run.time_ns)},
                            {"entries", run.entries},
                            {"bytes", run.size_bytes},
                            {"left_out", groups_json(run.missed)}});
    for (const Tear& tear : run.tears) {
      json["torn"].push_back({{"time", exact_moment_text(run.time_ns)},
                              {"group", tear.group.value()},
                              {"certain", tear.is_certain}});
    }
  }
  for (const auto* gaps : {&history.gaps, &history.compacted}) {
    for (const auto& [gap, period, is_compacted] : *gaps) {
      Json& list = json[is_compacted ? "compacted" : "gaps"];
      list.push_back(gap_json(gap));
      list.back().update(period_json(period));
    }
  }
  for (const Period& period : history.restorable) json["restorable"].push_back(period_json(period));
  json["interrupted"] = manifest.whole_parts < manifest.parts.size();
  return json;
}

}  // namespace

std::size_t count_losses(const std::vector<Gap>& gaps) {
  return static_cast<std::size_t>(std::ranges::count(gaps, false, &Gap::of_offsets));
}

std::vector<std::string> RunReport::shortfalls() const {
  std::vector<std::string> lines;
  if (const std::size_t gaps = count_losses(manifest.gaps); gaps > 0)
    lines.push_back(
        fmt::format("this run has found {}, and has saved all else. Run the backup more often, or "
                    "keep entries longer",
                    counted(gaps, "new gap")));
  if (!manifest.torn.empty())
    lines.emplace_back(
        "this run is not consistent: in each try, a group was trimmed or compacted before the run "
        "had read it. Nodes prevent this while their disks have room: free some space, or raise "
        "--bytes-per-s, and take another run");
  return lines;
}

void print_run(const RunReport& run, bool json) {
  for (const auto& [group, why] : run.failed) fmt::print(stderr, "{}\n", why);
  print_problems(run.damage);
  warn_of_expiry(run.expired);
  if (json) return print_json(run_json(run));
  const Manifest& manifest = run.manifest;
  fmt::print("added {} {} ({}, {}): the backup has {} of cluster {} up to {}{}{}{}\n", run.entries,
             run.entries == 1 ? "entry" : "entries", rounded_size(run.added_bytes),
             run.damage.empty() ? "verified" : "after damaged files",
             counted(count_current(manifest), "group"), manifest.cluster,
             moment_text(manifest.time_ns), unread_text(run),
             manifest.missed.empty() ? "" : "; left out: " + ranges_of(manifest.missed),
             manifest.torn.empty() ? "" : "; not consistent: " + ranges_of(manifest.torn));
  if (run.expired.runs > 0) print_expired(run.expired, manifest);
}

void print_directory(const DirectoryReport& directory, bool json) {
  print_problems(directory.damage);
  if (directory.expired) warn_of_expiry(*directory.expired);
  const Manifest& manifest = directory.manifest;
  if (json) {
    Json object = directory_json(manifest, directory.errors);
    object["verified"] = directory.is_verified ? "all" : "none";
    object["damage"] = directory.damage;
    add_expired(directory.expired.value_or(Expired{}), object);
    return print_json(object);
  }
  if (directory.expired) print_expired(*directory.expired, manifest);
  if (directory.is_verified)
    fmt::print("{}: {} ({}) of cluster {} up to {}\n",
               directory.damage.empty() ? "verified" : "damaged",
               counted(manifest.parts.size(), "part"), rounded_size(stored_bytes(manifest)),
               manifest.cluster, moment_text(manifest.time_ns));
}

void print_history(const Manifest& manifest, const History& history,
                   const std::vector<std::string>& errors, bool json) {
  print_problems(history.damage);
  if (json) return print_json(history_json(manifest, history, errors));
  std::vector<std::vector<std::string>> rows = {{"RUN", "ENTRIES", "SIZE", "LEFT OUT"}};
  for (const History::Run& run : history.runs) {
    rows.push_back({exact_moment_text(run.time_ns), std::to_string(run.entries),
                    rounded_size(run.size_bytes),
                    run.missed.empty() ? "-" : ranges_of(run.missed)});
  }
  fmt::print("{}", table_text(rows));
  if (manifest.whole_parts < manifest.parts.size()) fmt::print("a later run has not ended\n");
  for (const History::Run& run : history.runs) {
    for (const Tear& tear : run.tears)
      fmt::print("in the run of {}, {}\n", exact_moment_text(run.time_ns), tear.text());
  }
  for (const auto* gaps : {&history.gaps, &history.compacted}) {
    for (const auto& [gap, period, is_compacted] : *gaps) {
      fmt::print("{} in group {}{}: entries {} to {}, {}\n", is_compacted ? "compacted" : "gap",
                 gap.group.value(),
                 gap.of_offsets   ? " (offsets)"
                 : gap.is_deleted ? " (deleted)"
                                  : "",
                 gap.first.value(),
                 gap.last == Index{} ? "its end" : std::to_string(gap.last.value()),
                 period_text(period));
    }
  }
  for (const Period& period : history.restorable)
    fmt::print("cluster {} can be restored {}\n", manifest.cluster, period_text(period));
  if (history.restorable.empty())
    fmt::print("no time has all groups of cluster {}: see 'sluice restore --check'\n",
               manifest.cluster);
}

}  // namespace sluice::tools::backup
