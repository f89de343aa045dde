#include "engine/placement/full_nodes.h"

#include <algorithm>
#include <functional>
#include <map>

namespace sluice::placement {
namespace {

/// A disk that is not known counts as empty.
double used_percent(const Node& node) {
  if (node.disk_bytes == 0) return 0;
  return 100 - 100 * static_cast<double>(node.free_bytes) / static_cast<double>(node.disk_bytes);
}

}  // namespace

bool is_nearly_full(const Node& node) { return used_percent(node) >= kFullPercent; }

std::vector<NodeId> nodes_to_avoid(std::span<const Node> nodes) {
  const auto has_room = [](const Node& node) {
    return node.is_fit && node.is_up && used_percent(node) < kTargetPercentMax;
  };
  if (std::ranges::none_of(nodes, has_room)) return {};
  std::multimap<double, NodeId, std::greater<>> by_use;
  for (const Node& node : nodes) {
    if (is_nearly_full(node)) by_use.emplace(used_percent(node), node.id);
  }
  std::vector<NodeId> full;
  for (const auto& [percent, id] : by_use) full.push_back(id);
  return full;
}

}  // namespace sluice::placement
