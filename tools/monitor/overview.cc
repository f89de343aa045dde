#include "tools/monitor/overview.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/admin/survey.h"
#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/conditions.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/listener_health.h"
#include "tools/client/stage_report.h"
#include "wire/fitness.h"
#include "wire/placement_figures.h"

namespace sluice::tools {
namespace {

/// Adds what a stage counted between two readings.
void add_stage(const Figures& before, const Figures& now, client::Stage stage, Distribution& sum) {
  for (const auto& [key, count] : now.values(Figure::kStageCounts)) {
    const std::uint32_t bucket = key & 0xFFFF;
    if (key >> 16 == static_cast<std::uint32_t>(stage) && bucket < Distribution::kBuckets)
      sum.add(bucket, count - before.of(Figure::kStageCounts, key));
  }
}

std::optional<double> percentile_ms(const Distribution& times, double share) {
  if (count_of(times) == 0) return std::nullopt;
  return ms_of(percentile_of(times, share));
}

void add_rates(const Figures& before, const Figures& now, NodeOverview& row,
               Distribution& commits) {
  const bool same_run = before.of(Figure::kStartNs) == now.of(Figure::kStartNs);
  if (!same_run || now.of(Figure::kUptimeNs) <= before.of(Figure::kUptimeNs)) return;
  const auto growth = [&](Figure figure) {
    std::uint64_t sum = 0;
    for (const auto& [label, value] : now.values(figure)) sum += value - before.of(figure, label);
    return static_cast<double>(sum);
  };
  const double seconds = growth(Figure::kUptimeNs) / 1e9;
  row.entries_per_s = growth(Figure::kEntriesAppended) / seconds;
  row.written_bytes_per_s = growth(Figure::kBytesWritten) / seconds;
  row.read_bytes_per_s = growth(Figure::kBytesRead) / seconds;
  row.refusals_per_s = growth(Figure::kRefusals) / seconds;
  Distribution commit, disk;
  add_stage(before, now, client::Stage::kCommit, commit);
  add_stage(before, now, client::Stage::kCommit, commits);
  add_stage(before, now, client::Stage::kDisk, disk);
  row.commit_p50_ms = percentile_ms(commit, 0.5);
  row.commit_p99_ms = percentile_ms(commit, 0.99);
  row.disk_p99_ms = percentile_ms(disk, 0.99);
}

bool lacks_link(const client::NodeStatus& node, const Readings& all) {
  return std::ranges::any_of(all, [&](const auto& other) {
    return other.second.reachable && other.second.figures.of(Figure::kRemoved) == 0 &&
           node.figures.of(Figure::kPeerMissing, other.first.value()) != 0;
  });
}

std::string_view node_state(NodeId id, const Readings& all) {
  const client::NodeStatus& node = all.at(id);
  const Figures& figures = node.figures;
  const bool has_expired = figures.of(Figure::kCertificateExpired) != 0 ||
                           std::ranges::any_of(all, [id](const auto& other) {
                             return is_expired_for(other.second, id);
                           });
  if (has_expired) return "certificate expired";
  if (!node.reachable) return code_name(node.code);
  if (figures.of(Figure::kRemoved) != 0) return "removed";
  if (figures.of(Figure::kStopping) != 0) return "stopping";
  if (figures.of(Figure::kFounding) != 0) return "founding";
  if (figures.of(Figure::kMajorityMissing) != 0) return "no majority";
  if (figures.of(Figure::kDiskFull) != 0) return "disk full";
  if (!figures.values(Figure::kDiffersFrom).empty()) return "log differs";
  if (figures.of(Figure::kRolledBack) != 0) return "rolled back";
  if (figures.of(Figure::kGroupsAbstaining) != 0) return "abstains";
  if (figures.of(Figure::kBatchesDamaged) != 0) return "damaged";
  if (const auto conditions = conditions_of(node); !conditions.empty()) return conditions[0].name;
  if (figures.of(Figure::kDiskSlow) != 0) return "disk slow";
  if (lacks_link(node, all)) return "link down";
  if (vitals_of(figures).is_behind) return "behind";
  if (figures.of(Figure::kCertificateEndsSoon) != 0) return "certificate expires";
  return figures.of(Figure::kAccessProblem) != 0 ? "access problem" : "ok";
}

/// As the metric fsync_delay_seconds.
std::optional<std::uint64_t> applied_policy(const client::NodeStatus& node) {
  const Figures& figures = node.figures;
  if (figures.values(Figure::kFsync).empty()) return std::nullopt;
  const std::uint64_t groups = figures.of(Figure::kGroups);
  const bool all_demand = groups != 0 && figures.of(Figure::kGroupsAlways) >= groups;
  return all_demand ? kFsyncAlways : figures.of(Figure::kFsync);
}

std::optional<std::uint64_t> weakest_policy(const Readings& all) {
  std::optional<std::uint64_t> weakest;
  for (const auto& [id, node] : all) {
    if (!node.reachable || node.figures.of(Figure::kRemoved) != 0) continue;
    weakest = std::max(weakest, applied_policy(node));
  }
  return weakest;
}

NodeOverview node_overview(NodeId id, const Readings& all) {
  const client::NodeStatus& node = all.at(id);
  NodeOverview row;
  row.node = id;
  row.address = node.address;
  row.program = node.program;
  row.fsync = applied_policy(node);
  row.measured = !node.figures.empty();
  row.leads = node.figures.of(Figure::kGroupsLed);
  row.clients = node.figures.of(Figure::kClients);
  row.disk_free_bytes = node.figures.of(Figure::kDiskFreeBytes);
  row.disk_bytes = node.figures.of(Figure::kDiskBytes);
  row.log_bytes = node.figures.of(Figure::kLogBytes);
  row.base_bytes = node.figures.of(Figure::kBaseBytes);
  row.share = {.groups = node.figures.of(placed_figure::kCopies),
               .bytes = node.figures.of(placed_figure::kBytes),
               .moves_in = node.figures.of(placed_figure::kMovesIn),
               .moves_out = node.figures.of(placed_figure::kMovesOut),
               .bytes_left = node.figures.of(placed_figure::kBytesLeft)};
  row.is_drained = node.figures.of(placed_figure::kDrained) != 0;
  std::uint64_t groups = 0, led = 0, dormant = 0;
  for (const auto& [leader_id, leader] : all) {
    groups = std::max(groups, leader.figures.of(Figure::kGroups));
    led += leader.figures.of(Figure::kGroupsLed);
    dormant = std::max(dormant, leader.figures.of(Figure::kGroupsDormant));
    row.lag_entries += leader.figures.of(Figure::kLagEntries, id.value());
    row.lag_bytes += leader.figures.of(Figure::kLagBytes, id.value());
    row.lag_seconds =
        std::max(row.lag_seconds, ms_of(leader.figures.of(Figure::kLagNs, id.value())) / 1000);
  }
  row.lag_is_known = row.lag_entries != 0 || (groups > 0 && led + dormant >= groups);
  row.state = node_state(id, all);
  row.listeners = node.figures.listeners();
  if (std::string state = listener_state(node.figures); row.state == "ok" && !state.empty())
    row.state = std::move(state);
  return row;
}

/// Returns false if a group takes no appends. Each node judges all placed groups, and one that has
/// lost links sees too many problems. So the best view counts.
bool add_placement(const Readings& now, Overview& overview) {
  std::uint64_t without_room = 0;
  for (const auto& [id, node] : now) {
    overview.groups_placed =
        std::max(overview.groups_placed, node.figures.of(placed_figure::kGroups));
    without_room += node.figures.of(placed_figure::kWithoutRoom);
  }
  if (overview.groups_placed == 0) return true;
  const auto fewest = [&](Figure figure) {
    std::optional<std::pair<std::uint64_t, std::uint64_t>> best;
    for (const auto& [id, node] : now) {
      if (node.figures.of(placed_figure::kGroups) != overview.groups_placed) continue;
      // A node without the report of a group cannot judge it.
      const std::pair view(node.figures.of(placed_figure::kUnreported), node.figures.of(figure));
      if (!best || view < *best) best = view;
    }
    return best.value().second;
  };
  const auto add = [&](std::uint64_t groups, std::string_view what) {
    if (groups != 0)
      overview.placement_problems.push_back(fmt::format("{} {}", counted(groups, "group"), what));
  };
  add(fewest(placed_figure::kWithoutMajority), "without a majority of the voters");
  add(fewest(placed_figure::kUnreported), "without a report from a leader");
  add(without_room, "without a majority that has room");
  const bool serves = overview.placement_problems.empty();
  add(fewest(placed_figure::kLackingCopies), "with too few copies");
  add(fewest(placed_figure::kInOneZone), "with a majority in one zone");
  add(fewest(placed_figure::kMovesStuck), "with a stuck move");
  return serves;
}

std::string placement_text(const Overview& overview) {
  if (overview.groups_placed == 0) return "";
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "PLACED", "BYTES", "MOVES IN", "MOVES OUT", "TO COPY", ""}};
  for (const NodeOverview& row : overview.nodes) {
    if (!row.measured) continue;
    const placement::Share& share = row.share;
    rows.push_back({std::to_string(row.node.value()), std::to_string(share.groups),
                    rounded_size(share.bytes), std::to_string(share.moves_in),
                    std::to_string(share.moves_out), rounded_size(share.bytes_left),
                    row.is_drained ? "drained" : ""});
  }
  std::string text = table_text(rows) + "\n";
  for (const std::string& line : overview.placement_problems) text += line + "\n";
  return text;
}

}  // namespace

Overview overview_of(const Readings& before, const Readings& now) {
  Overview overview;
  Distribution commits;
  std::vector<client::NodeStatus> statuses;
  for (const auto& [id, node] : now) {
    statuses.push_back(node);
    overview.nodes.push_back(node_overview(id, now));
    if (const auto earlier = before.find(id); earlier != before.end())
      add_rates(earlier->second.figures, node.figures, overview.nodes.back(), commits);
    const std::uint64_t groups = node.figures.of(Figure::kGroups);
    overview.groups = std::max(overview.groups, groups);
    if (node.figures.of(Figure::kMajorityMissing) != 0) continue;
    overview.groups_led =
        std::max(overview.groups_led, groups - node.figures.of(Figure::kGroupsLeaderless));
  }
  overview.fsync = weakest_policy(now);
  overview.commit_p50_ms = percentile_ms(commits, 0.5);
  overview.commit_p99_ms = percentile_ms(commits, 0.99);
  const auto with = [&](std::string_view state) {
    return std::ranges::count(overview.nodes, state, &NodeOverview::state);
  };
  const bool all_led = overview.groups > 0 && overview.groups_led == overview.groups;
  // With full or hung disks a group keeps its leader, and may still lack a majority that can write.
  const auto idle = std::ranges::count_if(
      statuses, [](const auto& one) { return !admin::fitness_of(one).writes; });
  const auto down = std::ranges::count(statuses, false, &client::NodeStatus::reachable);
  Health listeners = judge_listeners(statuses);
  overview.listener_problems = std::move(listeners.problems);
  const bool has_writers =
      add_placement(now, overview) &&
      (overview.groups_placed != 0 || idle == down || 2 * idle < std::ssize(now));
  overview.tolerances = tolerances_of(statuses);
  const Health tolerance = judge_tolerance(overview.tolerances);
  overview.weaknesses = tolerance.problems;
  std::ranges::copy(tolerance.warnings, std::back_inserter(overview.weaknesses));
  const bool is_well = with("ok") == std::ssize(now) && overview.placement_problems.empty() &&
                       tolerance.problems.empty();
  if (all_led && listeners.serves && has_writers)
    overview.health = is_well ? "healthy" : "degraded";
  return overview;
}

std::string overview_json(const Overview& overview) {
  const auto known = [](const std::optional<double>& value) {
    return value ? Json(*value) : Json();
  };
  const auto policy = [](const std::optional<std::uint64_t>& value) {
    return value ? Json(policy_text(*value)) : Json();
  };
  Json nodes = Json::array();
  for (const NodeOverview& row : overview.nodes) {
    const auto measured = [&](std::uint64_t value) { return row.measured ? Json(value) : Json(); };
    const auto lag = [&](auto value) { return row.lag_is_known ? Json(value) : Json(); };
    nodes.push_back({{"node", row.node.value()},
                     {"address", row.address},
                     {"program", row.program},
                     {"state", row.state},
                     {"leads", measured(row.leads)},
                     {"clients", measured(row.clients)},
                     {"disk_free_bytes", measured(row.disk_free_bytes)},
                     {"disk_bytes", measured(row.disk_bytes)},
                     {"log_bytes", measured(row.log_bytes)},
                     {"base_bytes", measured(row.base_bytes)},
                     {"lag_entries", lag(row.lag_entries)},
                     {"lag_bytes", lag(row.lag_bytes)},
                     {"lag_seconds", lag(row.lag_seconds)},
                     {"entries_per_s", known(row.entries_per_s)},
                     {"written_bytes_per_s", known(row.written_bytes_per_s)},
                     {"read_bytes_per_s", known(row.read_bytes_per_s)},
                     {"refusals_per_s", known(row.refusals_per_s)},
                     {"commit_p50_ms", known(row.commit_p50_ms)},
                     {"commit_p99_ms", known(row.commit_p99_ms)},
                     {"disk_p99_ms", known(row.disk_p99_ms)},
                     {"weakest_fsync", policy(row.fsync)}});
    if (!row.listeners.empty()) nodes.back()["listeners"] = listeners_json(row.listeners);
    if (overview.groups_placed == 0 || !row.measured) continue;
    nodes.back()["placement"] = {
        {"groups", row.share.groups},         {"bytes", row.share.bytes},
        {"moves_in", row.share.moves_in},     {"moves_out", row.share.moves_out},
        {"bytes_left", row.share.bytes_left}, {"drained", row.is_drained}};
  }
  Json all = {{"cluster", overview.cluster},
              {"time_ms", overview.time_ms},
              {"health", overview.health},
              {"groups", overview.groups},
              {"groups_led", overview.groups_led},
              {"commit_p50_ms", known(overview.commit_p50_ms)},
              {"commit_p99_ms", known(overview.commit_p99_ms)},
              {"weakest_fsync", policy(overview.fsync)},
              {"nodes", nodes}};
  if (overview.groups_placed != 0) {
    all["groups_placed"] = overview.groups_placed;
    all["placement_problems"] = overview.placement_problems;
  }
  if (!overview.tolerances.empty()) {
    all["tolerance"] = tolerance_json(overview.tolerances);
    all["weaknesses"] = overview.weaknesses;
  }
  for (const auto& [group, name] : overview.names)
    all["names"].push_back({{"group", group.value()}, {"name", name}});
  return all.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::string overview_text(const Overview& overview) {
  using Value = std::optional<double>;
  const auto count = [](Value value) { return value ? with_commas(*value) : "-"; };
  const auto bytes = [](Value value) {
    return value ? rounded_size(static_cast<std::uint64_t>(*value)) : "-";
  };
  const auto time = [](Value value) { return value ? fmt::format("{:.2f} ms", *value) : "-"; };
  std::vector<std::vector<std::string>> states = {
      {"NODE", "ADDRESS", "STATE", "LAG", "LEADS", "LOGS", "FREE", "VERSION"}};
  std::vector<std::vector<std::string>> rates = {{"NODE", "CLIENTS", "ENTRIES/S", "WRITTEN/S",
                                                  "READ/S", "REFUSED/S", "P50", "P99", "DISK P99"}};
  for (const NodeOverview& row : overview.nodes) {
    const std::string id = std::to_string(row.node.value());
    states.push_back({id, row.address, row.state,
                      !row.lag_is_known ? "-"
                      : row.lag_entries == 0
                          ? "0"
                          : fmt::format("{} ({}, {:.0f} s)", row.lag_entries,
                                        rounded_size(row.lag_bytes), row.lag_seconds)});
    if (!row.measured) continue;
    states.back().insert(states.back().end(),
                         {std::to_string(row.leads), rounded_size(row.log_bytes + row.base_bytes),
                          rounded_size(row.disk_free_bytes), row.program});
    rates.push_back({id, std::to_string(row.clients), count(row.entries_per_s),
                     bytes(row.written_bytes_per_s), bytes(row.read_bytes_per_s),
                     count(row.refusals_per_s), time(row.commit_p50_ms), time(row.commit_p99_ms),
                     time(row.disk_p99_ms)});
  }
  std::string text = fmt::format(
      "{}  {} is {}: {} of {} with a leader\n\n{}\n{}\n", moment_text(overview.time_ms * 1'000'000),
      overview.cluster, overview.health, overview.groups_led, counted(overview.groups, "group"),
      table_text(states), table_text(rates));
  text += placement_text(overview);
  if (overview.fsync > kFsyncAlways)
    text +=
        fmt::format("the weakest fsync policy that applies is {}\n", policy_text(*overview.fsync));
  for (const std::string& line : overview.listener_problems) text += line + "\n";
  for (const std::string& line : overview.weaknesses) text += line + "\n";
  // Names come from the nodes, and must not control the terminal.
  std::ranges::replace_if(text, [](unsigned char c) { return c < ' ' && c != '\n'; }, '?');
  return text;
}

}  // namespace sluice::tools
