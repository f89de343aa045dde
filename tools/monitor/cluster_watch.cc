#include "tools/monitor/cluster_watch.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>

#include "engine/admin/survey.h"
#include "tools/cli/errors.h"
#include "tools/monitor/group_rows.h"

namespace sluice::tools {

Overview ClusterWatch::look() {
  const Readings before = std::exchange(readings_, {});
  const std::set<NodeId> known = std::exchange(named_, {});
  std::vector<Task<>> questions;
  for (std::size_t i = 0; known.empty() && i < link_.cluster().address_count(); ++i)
    questions.push_back(ask_address(i));
  for (const NodeId node : known) questions.push_back(ask_node(node));
  for (Task<>& question : questions) link_.run(std::move(question));
  if (named_.empty()) named_ = known;
  ask_for_names();
  Overview overview = overview_of(before, readings_);
  overview.cluster = link_.client().cluster_name();
  overview.names = group_names_;
  overview.time_ms = link_.io().wall_ns() / 1'000'000;
  return overview;
}

std::string ClusterWatch::group_rows() {
  constexpr std::uint32_t kGroupsMsMax = 2000;  // An answer can have megabytes.
  const auto ask = [this](const client::GroupSelection& groups) {
    std::vector<Task<client::NodeStatus>> questions;
    for (const auto& [node, reading] : readings_)
      if (reading.reachable)
        questions.push_back(link_.cluster().status(node, kGroupsMsMax, groups));
    return link_.run(admin::when_all(std::move(questions)));
  };
  std::vector<client::NodeStatus> nodes = ask(client::GroupSelection::brief(kGroupsMax));
  if (const auto common = admin::common_selection(nodes, kGroupsMax)) nodes = ask(*common);
  return group_rows_json(nodes, group_names_);
}

Task<> ClusterWatch::ask_address(std::size_t address) {
  const client::GroupSelection none = client::GroupSelection::none();
  client::NodeStatus status = co_await link_.cluster().status_at(address, 0, none);
  co_await ask_named_by(std::move(status));
}

Task<> ClusterWatch::ask_node(NodeId node) {
  if (!readings_.try_emplace(node).second) co_return;
  const client::NodeStatus status = co_await link_.cluster().figures(node);
  readings_[node] = status;
  co_await ask_named_by(status);
}

Task<> ClusterWatch::ask_named_by(client::NodeStatus status) {
  if (!status.reachable) co_return;
  named_.insert(status.node);
  for (const client::PeerState& peer : status.peers) named_.insert(peer.node);
  for (const auto& peer : status.figures.values(Figure::kPeerMissing)) named_.emplace(peer.first);
  std::vector<Task<>> questions;
  for (const NodeId node : named_) questions.push_back(ask_node(node));
  for (Task<>& question : questions) co_await question;
}

/// A node that hangs must not hold the overview up. The earlier names stay then.
void ClusterWatch::ask_for_names() {
  constexpr std::uint32_t kNamesMsMax = 250;
  if (std::ranges::none_of(readings_, [](const auto& one) { return one.second.reachable; })) return;
  const std::uint32_t timeout_ms = std::min(kNamesMsMax, link_.options().timeout_ms);
  client::MembersOutcome members = link_.run(link_.cluster().members({}, timeout_ms));
  constexpr std::uint32_t kNamesMax = 1000;  // the rows of groups have their own
  const client::MembersOptions first_names{.change = client::MembersOptions::Change::kListNames,
                                           .groups = kNamesMax};
  if (!members.has_all_names) members = link_.run(link_.cluster().members(first_names, timeout_ms));
  if (members.code == Errc::kOk) group_names_ = std::move(members.names);
}

void watch_cluster(const ClusterOptions& cluster, std::uint32_t interval_ms, bool json) try {
  ClusterWatch watch(cluster);
  Link& link = watch.link();
  const char* const clear = ::isatty(STDOUT_FILENO) == 1 ? "\x1b[H\x1b[J" : "";
  for (;;) {
    Task<bool> interval = link.cluster().sleep(interval_ms);
    const Overview overview = watch.look();
    if (overview.nodes.empty())
      throw Failure(
          fmt::format("no node tells its status{}: 'sluice status' says why", link.refusal()));
    const std::string text = json ? overview_json(overview) : clear + overview_text(overview);
    if (std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0)
      throw OutputFailure(errno);
    link.run(std::move(interval));
  }
} catch (const Stopped&) {
  return;
}

}  // namespace sluice::tools
