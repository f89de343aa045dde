#include "tools/listeners/kafka/control/format_choice.h"

#include <algorithm>
#include <vector>

#include "tools/listeners/kafka/state/commands.h"

namespace sluice::kafka {
namespace {

std::vector<NodeId> present_members(Cluster& cluster) {
  std::vector<NodeId> nodes;
  for (const client::Member& member : cluster.members().members) {
    if (member.state != client::Member::State::kRemoved) nodes.push_back(member.node);
  }
  return nodes;
}

bool runs_listener(const client::NodeStatus& node) {
  return std::ranges::count(node.figures.listeners(), "kafka", &ListenerReport::listener) > 0;
}

}  // namespace

FormatChoice choose_format(const View& view, Cluster& cluster) {
  std::vector<NodeId> for_old, for_new;
  for (const auto& [node, broker] : view.brokers)
    (broker.topic_format == TopicFormat::kNew ? for_new : for_old).push_back(node);
  if (for_new.empty()) return {};
  if (!for_old.empty()) {
    const std::vector<NodeId> members = present_members(cluster);
    const auto is_removed = [&](NodeId node) { return std::ranges::count(members, node) == 0; };
    if (std::ranges::all_of(for_new, is_removed)) return {};
    std::erase_if(for_old, is_removed);
  }
  if (!allows_new_format(view, cluster))
    return {.obstacle = "the cluster waits for 'sluice upgrade'"};
  for (const NodeId node : for_old) {
    const client::NodeStatus status = cluster.figures(node);
    if (status.reachable && status.takes_part && !runs_listener(status)) continue;
    return {.obstacle = "node " + std::to_string(node.value()) +
                        " was started with 'sluice serve --kafka', not with 'sluice kafka'"};
  }
  return {TopicFormat::kNew};
}

int coming_state_format(const View& view, Cluster& cluster) {
  if (view.format == kStateFormat) return view.format;
  // The listeners need a moment to announce an upgrade.
  for (const NodeId node : present_members(cluster)) {
    const int format = state_format_with(cluster.figures(node).active_features);
    if (format >= 2) return std::max<int>(format, view.format);
  }
  return view.format;
}

bool allows_new_format(const View& view, Cluster& cluster) {
  return view.format >= 2 || coming_state_format(view, cluster) >= 2;
}

bool has_running_listener(Cluster& cluster) {
  return std::ranges::any_of(present_members(cluster),
                             [&](NodeId node) { return runs_listener(cluster.figures(node)); });
}

}  // namespace sluice::kafka
