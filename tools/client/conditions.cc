#include "tools/client/conditions.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "tools/cli/sizes.h"
#include "tools/client/participation.h"
#include "tools/client/replica_report.h"

namespace sluice::tools {

std::vector<NodeCondition> conditions_of(const client::NodeStatus& node) {
  const Figures& figures = node.figures;
  const std::string name = name_of(node);
  std::vector<NodeCondition> found;
  const auto add = [&](Figure figure, std::string_view condition, std::string problem) {
    if (figures.of(figure) != 0) found.push_back({condition, std::move(problem)});
  };
  add(Figure::kDiskHung, "disk hangs",
      fmt::format("the disk of {} completes no operation: check the disk", name));
  add(Figure::kSecondCluster, "second cluster",
      fmt::format("another cluster with this name counts {} as its member: its log has both "
                  "identities (second_cluster). Stop one of the two",
                  name));
  add(Figure::kRolledBack, "rolled back",
      fmt::format(
          "{} runs on an old copy of its data directory, and does not vote until it has "
          "caught up: all other members must run. If this lasts, its log says why (abstains)",
          name));
  add(Figure::kTookPartRolledBack, "may have lost entries",
      fmt::format("{} took part as an old copy of its data directory, so acknowledged entries may "
                  "be lost: check the data, then restart it once with --accept-data-loss",
                  name));
  add(Figure::kUnconfirmed, "unconfirmed",
      fmt::format("{} has --strict-start, and its vote does not count yet: start all other members",
                  name));
  add(Figure::kGroupsUnproven, "lost power",
      fmt::format("{} lost power, and its vote does not count in {} until a leader has brought it "
                  "up to date: start the other voters",
                  name, counted(figures.of(Figure::kGroupsUnproven), "group")));
  add(Figure::kMembershipPaused, "membership paused",
      "automatic membership is paused, because more than a third of the nodes are absent: start "
      "them, or remove them with 'sluice member remove'");
  for (NodeCondition& one : replica_conditions(node)) found.push_back(std::move(one));
  add(Figure::kGroupsMissing, "lacks groups",
      fmt::format("{} has no room for all groups: give it more memory, or a larger --groups-max",
                  name));
  add(Figure::kDescriptorsMissing, "no descriptors",
      fmt::format("{} cannot open files or accept connections: raise its limit of open files",
                  name));
  add(Figure::kIndexUnwritable, "index unwritable",
      fmt::format("{} cannot write into a folder index/ of its data directory: its log says why",
                  name));
  add(Figure::kSlotsMissing, "no free slots",
      fmt::format("{} accepts no further clients: raise --connections-max, or its limit of open "
                  "files",
                  name));
  add(Figure::kClockErrorNs, "clock wrong",
      fmt::format("the clock of {} differs from those of the other nodes by {} s: set it", name,
                  figures.of(Figure::kClockErrorNs) / 1'000'000'000));
  return found;
}

bool is_expired_for(const client::NodeStatus& other, NodeId node) {
  return other.figures.of(Figure::kPeerExpired, node.value()) != 0;
}

std::string link_problem(const client::NodeStatus& node,
                         const std::vector<client::NodeStatus>& nodes) {
  std::string peers;
  for (const NodeId peer : admin::unconnected_peers(node, nodes))
    peers += fmt::format("{}node {}", peers.empty() ? "" : ", ", peer.value());
  if (peers.empty()) return "";
  return fmt::format(
      "{} has no connection to {}: check the network, and the addresses in 'sluice member list'",
      name_of(node), peers);
}

bool is_known_as_expired(const client::NodeStatus& node,
                         const std::vector<client::NodeStatus>& nodes) {
  return std::ranges::any_of(
      nodes, [&](const client::NodeStatus& other) { return is_expired_for(other, node.node); });
}

std::string absence_problem(const client::NodeStatus& node,
                            const std::vector<client::NodeStatus>& nodes) {
  return fmt::format("{} is not reachable ({}){}", name_of(node), code_name(node.code),
                     is_known_as_expired(node, nodes)
                         ? ": its certificate has expired. Run 'sluice tls renew --keep-authority'"
                         : "");
}

std::vector<std::string> awaited_problems(const std::vector<client::NodeStatus>& nodes,
                                          const std::vector<client::Member>& members) {
  std::vector<std::string> problems;
  std::map<std::string, bool> zone_is_up;
  for (const client::Member& member : members) {
    if (member.state == client::Member::State::kRemoved) continue;
    const bool is_up = std::ranges::any_of(nodes, [&](const client::NodeStatus& node) {
      return node.reachable && node.node == member.node;
    });
    if (!member.zone.empty()) zone_is_up[member.zone] |= is_up;
    if (is_up || !member.in_maintenance) continue;
    problems.push_back(fmt::format(
        "node {0} is in maintenance, so it is not replaced. To end that, run 'sluice member set "
        "{0} --no-maintenance'",
        member.node.value()));
  }
  for (const auto& [zone, is_up] : zone_is_up) {
    if (is_up) continue;
    problems.push_back(fmt::format(
        "zone {} is down, so fewer failures are tolerated until it returns. If it is lost for "
        "good, remove its nodes with 'sluice member remove'",
        zone));
  }
  return problems;
}

}  // namespace sluice::tools
