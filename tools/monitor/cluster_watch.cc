#include "tools/monitor/cluster_watch.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/monitor/group_rows.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kGroupsTag = ~std::uint64_t{0};

}  // namespace

Overview ClusterWatch::look() {
  const Readings before = std::exchange(readings_, {});
  const std::set<NodeId> known = std::exchange(named_, {});
  if (known.empty()) find_nodes();
  for (const NodeId node : known) ask(node);
  while (loop_.client().pending() > 0 && !loop_.stopped()) loop_.turn();
  if (named_.empty()) named_ = known;
  ask_for_names();
  Overview overview = overview_of(before, readings_);
  overview.cluster = loop_.client().cluster_name();
  overview.names = group_names_;
  overview.time_ms = loop_.io().wall_ns() / 1'000'000;
  return overview;
}

std::string ClusterWatch::group_rows() {
  constexpr std::uint32_t kGroupsMsMax = 2000;  // An answer can have megabytes.
  for (const auto& [node, reading] : readings_)
    if (reading.reachable) loop_.client().status(kGroupsTag, node, kGroupsMsMax);
  while (loop_.client().pending() > 0 && !loop_.stopped()) loop_.turn();
  return group_rows_json(std::exchange(with_groups_, {}), group_names_);
}

void ClusterWatch::find_nodes() {
  for (std::size_t i = 0; i < cluster_.cluster.size(); ++i)
    loop_.client().status_at(kNoNode.value(), i, cluster_.timeout_ms);
}

void ClusterWatch::ask(NodeId node) {
  if (readings_.try_emplace(node).second)
    loop_.client().figures(node.value(), node, cluster_.timeout_ms);
}

/// A node that hangs must not hold the overview up. The earlier names stay then.
void ClusterWatch::ask_for_names() {
  constexpr std::uint32_t kNamesMsMax = 250;
  // A node without figures may be too old for the question.
  const auto has_figures = [](const auto& reading) { return !reading.second.figures.empty(); };
  if (std::ranges::none_of(readings_, has_figures)) return;
  loop_.client().members(0, {.timeout_ms = std::min(kNamesMsMax, cluster_.timeout_ms)});
  while (loop_.client().pending() > 0 && !loop_.stopped()) loop_.turn();
}

void ClusterWatch::on_members(std::uint64_t, const client::MembersOutcome& outcome) {
  if (outcome.code == Errc::kOk) group_names_ = outcome.names;
}

void ClusterWatch::on_status(std::uint64_t tag, const client::NodeStatus& status) {
  if (tag == kGroupsTag) return with_groups_.push_back(status);
  if (tag != kNoNode.value()) readings_[NodeId(static_cast<std::uint32_t>(tag))] = status;
  if (!status.reachable) return;
  named_.insert(status.node);
  for (const client::PeerState& peer : status.peers) named_.insert(peer.node);
  for (const auto& [peer, missing] : status.figures.values(Figure::kPeerMissing))
    named_.emplace(peer);
  for (const NodeId node : named_) ask(node);
}

void watch_cluster(const ClusterOptions& cluster, std::uint32_t interval_ms, bool json) {
  ClusterWatch watch(cluster);
  ClientLoop& loop = watch.loop();
  const char* const clear = ::isatty(STDOUT_FILENO) == 1 ? "\x1b[H\x1b[J" : "";
  while (!loop.stopped()) {
    const std::uint64_t next_ns = monotonic_ns() + std::uint64_t{interval_ms} * 1'000'000;
    const Overview overview = watch.look();
    if (loop.stopped()) return;
    if (overview.nodes.empty())
      throw Failure(
          fmt::format("no node tells its status{}: 'sluice status' says why", loop.refusal()));
    if (std::ranges::none_of(overview.nodes, &NodeOverview::measured) &&
        std::ranges::count(overview.nodes, "older version", &NodeOverview::state) > 0)
      throw Failure("the nodes are too old for --watch: upgrade them, or leave the option out");
    const std::string text = json ? overview_json(overview) : clear + overview_text(overview);
    if (std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0)
      throw OutputFailure(errno);
    while (monotonic_ns() < next_ns && !loop.stopped()) {
      loop.wake_at(next_ns);
      loop.turn();
    }
  }
}

}  // namespace sluice::tools
