#include "tools/bench/nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/node/options.h"

namespace sluice::tools {
namespace {

/// --in-process: the other nodes leave it to the first to become the leader.
constexpr const char* kOthersElectionTimeout = "--election-timeout-ms=3000";

/// What the nodes of a benchmark hold at most: the newest entries, and segments that are being
/// filled, made or given back. With --retain 0 only the latter are known.
std::uint64_t space_needed(const BenchReport& asked) {
  constexpr std::uint64_t kSegmentsEach = 4;
  return asked.nodes * (asked.retain_bytes + kSegmentsEach * asked.shards * asked.segment_bytes);
}

/// The connections of other nodes count in this limit too.
std::uint32_t connections_needed(const BenchReport& asked) {
  constexpr std::uint32_t kForNodesAndOperators = 64;
  return std::max(Config().connections_max, asked.all_clients() + kForNodesAndOperators);
}

BenchCluster::Options cluster_options(const BenchSettings& settings) {
  const BenchReport& asked = settings.report;
  (void)fsync_policy(asked.fsync);  // throws before anything is started
  BenchCluster::Options options;
  options.nodes = asked.nodes;
  options.data_dir = settings.data_dir;
  options.program = asked.node_program;
  options.keep = settings.keep;
  options.space_bytes = space_needed(asked);
  options.serve_options = {fmt::format("--groups={}", asked.groups),
                           fmt::format("--shards={}", asked.shards),
                           "--fsync=" + asked.fsync,
                           fmt::format("--batch-bytes-max={}", asked.batch_bytes_max),
                           fmt::format("--segment-bytes={}", asked.segment_bytes),
                           fmt::format("--writes-inflight-max={}", asked.writes_inflight_max),
                           fmt::format("--inflight-bytes-max={}", asked.inflight_bytes_max),
                           fmt::format("--connections-max={}", connections_needed(asked)),
                           fmt::format("--busy-poll-us={}", asked.busy_poll_us)};
  if (asked.commit_bytes != 0)
    options.serve_options.push_back(fmt::format("--commit-bytes={}", asked.commit_bytes));
  if (asked.commit_wait_us != kCommitWaitAutomatic)
    options.serve_options.push_back(fmt::format("--commit-wait={}us", asked.commit_wait_us));
  // A leader that moves would show in the figures.
  options.serve_options.emplace_back("--no-spread-leaders");
  if (!settings.pin) options.serve_options.emplace_back("--no-pin");
  options.without_first = asked.in_process;
  if (asked.in_process) options.serve_options.emplace_back(kOthersElectionTimeout);
  return options;
}

std::unique_ptr<Engine> start_own_node(const BenchSettings& settings, const BenchCluster& cluster) {
  const BenchReport& asked = settings.report;
  Config config;
  config.node_id = NodeId(1);
  config.cluster_name = cluster.name();
  config.data_dir = cluster.directory() + "/node-1";
  config.listen = cluster.addresses().front();
  for (const std::string& address : cluster.addresses())
    config.peers.push_back({NodeId(static_cast<std::uint32_t>(config.peers.size() + 1)), address});
  config.groups = asked.groups;
  config.shards = 1;
  config.tail_bytes = 0;  // follows the machine, as in `sluice serve`
  config.pin = settings.pin;
  config.spread_leaders = false;
  config.fsync = fsync_policy(asked.fsync);
  config.batch_bytes_max = static_cast<std::uint32_t>(asked.batch_bytes_max);
  config.segment_bytes = asked.segment_bytes;
  config.writes_inflight_max = asked.writes_inflight_max;
  config.inflight_bytes_max = asked.inflight_bytes_max;
  config.connections_max = connections_needed(asked);
  config.busy_poll_us = asked.busy_poll_us;
  config.commit_bytes = asked.commit_bytes;
  config.commit_wait_us = asked.commit_wait_us;
  fit_to_batch(config);
  auto started = Engine::start(config);
  if (!started) throw Failure(started.error());
  return std::move(*started);
}

}  // namespace

BenchNodes::BenchNodes(const BenchSettings& settings) : cluster_(cluster_options(settings)) {
  if (settings.report.in_process) own_node_ = start_own_node(settings, cluster_);
}

}  // namespace sluice::tools
