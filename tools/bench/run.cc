#include "tools/bench/run.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <exception>
#include <memory>
#include <utility>

#include "engine/admin/survey.h"
#include "engine/node/resources.h"
#include "tools/bench/consumers.h"
#include "tools/bench/durability.h"
#include "tools/bench/loop.h"
#include "tools/bench/measure.h"
#include "tools/bench/nodes.h"
#include "tools/bench/scratch.h"
#include "tools/bench/warm_up.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/answers.h"
#include "tools/client/setting_text.h"
#include "wire/check.h"

namespace sluice::tools {
namespace {

void describe_setting(BenchReport& report) {
  report.build = build_info();
  report.machine = machine_info();
  report.date = date_now();
}

/// Raises the limit of open files for many clients. A node needs fewer files than this process, and
/// raises its own limit. Throws Failure.
void make_room_for_clients(const BenchSettings& settings) {
  const BenchReport& asked = settings.report;
  if (asked.all_clients() == 1) return;
  raise_open_files();
  constexpr std::uint64_t kBesides = 64, kForAThread = 5;
  const std::uint64_t nodes = asked.embedded ? asked.nodes : settings.target.cluster.size();
  const std::uint64_t shards = asked.embedded ? std::min(asked.shards, asked.groups) : 1;
  const std::uint64_t needed =
      nodes * (shards * (asked.clients + asked.consumers) + asked.idle_connections) +
      (asked.in_process ? asked.all_clients() : 0) +
      kForAThread * std::min(asked.consumers, BenchConsumers::kThreadsMax) + kBesides;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= needed) return;
  throw Failure(fmt::format(
      "{} clients of {} need {} open files, and the limit is {}: raise it (ulimit -Hn), or choose "
      "fewer --clients, --idle-connections or --consumers",
      asked.all_clients(), counted(nodes, "node"), needed, limit.rlim_cur));
}

/// Says in the settings where the nodes are.
void take_addresses(BenchSettings& settings, const BenchCluster& cluster) {
  BenchReport& report = settings.report;
  settings.target.cluster = cluster.addresses();
  settings.target.cluster_id = cluster.name();
  report.data_dir = cluster.directory();
  report.tmpfs = on_tmpfs(cluster.directory());
  if (settings.quiet) return;
  fmt::print(stderr, "starting {} in {}\n", counted(report.nodes, "node"), cluster.directory());
  if (report.groups < report.shards)
    fmt::print(stderr,
               "WARNING: only {} of the {} threads of a node get a load, because a group runs on "
               "one thread: choose at least as many --groups\n",
               report.groups, report.shards);
  if (report.tmpfs)
    fmt::print(stderr,
               "WARNING: {} is in memory (tmpfs): the figures say nothing about durable writes; "
               "choose a --data-dir on a disk\n",
               cluster.directory());
}

std::unique_ptr<BenchNodes> start_nodes(BenchSettings& settings) {
  std::unique_ptr<BenchNodes> nodes;
  // From here on a signal must not leave nodes and their directories behind. One that comes between
  // this and the loop's own waits: both signals stay blocked.
  std::atomic<bool> stopped = false;
  {
    const StopSignal stop([&stopped] { stopped = true; });
    nodes = std::make_unique<BenchNodes>(settings);
    take_addresses(settings, nodes->cluster());
  }
  if (stopped) throw Stopped();
  return nodes;
}

/// The small batches of --client-batch-bytes would not hold the entries of the filling.
BenchFilling fill_in_large_batches(BenchSettings& settings, BenchNodes& nodes) {
  const std::uint32_t small_bytes = std::exchange(
      settings.target.batch_bytes_max, static_cast<std::uint32_t>(settings.report.batch_bytes_max));
  BenchLoop loop(settings, &nodes);
  settings.target.batch_bytes_max = small_bytes;
  loop.wait_ready();
  return recycle_segments(loop, settings);
}

/// Returns the settings that bear on a load and are not the default, except the fsync policy.
std::string changed_settings_text(const client::NodeStatus& node) {
  ClusterSettings changed;
  for (const auto& [setting, used] : node.settings) {
    if (used.source != SettingSource::kDefault && setting != ClusterSetting::kFsync &&
        setting <= ClusterSetting::kBusyPollUs)
      changed[setting] = used.value;
  }
  return settings_text(changed);
}

admin::Survey all_members(const BenchSettings& settings) {
  Link link(without_load(settings.target));
  const auto loaded = client::GroupSelection::named(settings.groups.first(settings.report.groups));
  return link.run(admin::survey(link.cluster(), admin::Detail::kStatus, 0, loaded));
}

/// Adds members that --cluster leaves out: those that lead a group of the load, or with scratch
/// groups all that answer.
void add_members(BenchSettings& settings) {
  const admin::Survey all = all_members(settings);
  const auto leads_load = [&](const client::GroupState& group) {
    return is_leader(group) && settings.groups.position_of(group.group, settings.report.groups);
  };
  for (std::size_t i = settings.target.cluster.size(); i < all.nodes.size(); ++i) {
    const client::NodeStatus& node = all.nodes[i];
    if (node.reachable && (settings.scratch || std::ranges::any_of(node.groups, leads_load)))
      settings.target.cluster.push_back(node.address);
  }
}

}  // namespace

BenchReport run_bench(BenchSettings settings) {
  BenchReport& report = settings.report;
  describe_setting(report);
  if (settings.scratch) {
    SLUICE_CHECK(report.groups <= settings.scratch->groups().size());
    settings.scratch->check_owned(report.groups);
    settings.groups = BenchGroups(settings.scratch->groups());
  }
  if (!report.embedded) add_members(settings);
  make_room_for_clients(settings);
  const std::unique_ptr<BenchNodes> nodes = report.embedded ? start_nodes(settings) : nullptr;
  report.warm_up = fmt::format("{:.1f} s of load", settings.warm_up_s);
  const bool fills = report.embedded && settings.recycle;
  BenchFilling before;
  if (fills && report.client_batch_bytes != 0) before = fill_in_large_batches(settings, *nodes);
  BenchLoop loop(settings, nodes.get());
  loop.wait_ready();
  loop.count_segments();
  if (settings.scratch) loop.empty_groups();
  if (!report.trims() && !settings.force) loop.refuse_entries();
  report.nodes = static_cast<std::uint32_t>(loop.node_ids().size());
  // Members that --cluster leaves out count too.
  const auto members = report.embedded ? loop.statuses() : all_members(settings).nodes;
  report_fsync(report, members, settings.groups);
  if (!report.embedded)
    report.node_settings = changed_settings_text(loop.statuses()[loop.main_node()]);
  if (fills && report.client_batch_bytes == 0) before = recycle_segments(loop, settings);
  measure(loop, settings, std::move(before));
  weaken_fsync(report, loop.statuses(), settings.groups);
  return std::move(report);
}

BenchReport failed_run(const BenchSettings& settings, const std::exception& error) {
  BenchReport failed = settings.report;
  describe_setting(failed);
  failed.problem = error.what();
  failed.interrupted = dynamic_cast<const Stopped*>(&error) != nullptr;
  return failed;
}

std::vector<BenchReport> repeat_bench(BenchSettings settings, std::uint32_t count) {
  std::vector<BenchReport> runs;
  while (runs.size() < count && (runs.empty() || runs.back().problem.empty())) {
    if (count > 1 && !settings.quiet) fmt::print(stderr, "run {} of {}\n", runs.size() + 1, count);
    try {
      runs.push_back(run_bench(settings));
    } catch (const std::exception& error) {
      if (runs.empty()) throw;
      // The figures of the earlier runs are still worth showing.
      runs.push_back(failed_run(settings, error));
    }
    settings.force = true;  // the entries are those of the earlier runs
  }
  return runs;
}

}  // namespace sluice::tools
