#include "engine/placement/standing.h"

#include <algorithm>
#include <utility>

namespace sluice::placement {

bool has_three_zones(std::span<const Node> nodes) {
  const auto is_first_of_zone = [nodes](const Node& node) {
    return node.is_fit && std::ranges::none_of(nodes, [&](const Node& other) {
             return other.is_fit && other.id < node.id && share_zone(node, other);
           });
  };
  return std::ranges::count_if(nodes, is_first_of_zone) >= 3;
}

GroupJudge::GroupJudge(std::vector<Node> nodes)
    : nodes_(std::move(nodes)), has_three_zones_(has_three_zones(nodes_)) {}

Standing GroupJudge::standing_of(const GroupReport& report) const {
  // The group may have left its first voters long ago.
  if (!report.is_heard()) return {};
  const auto down = [&](const std::vector<NodeId>& voters) {
    return std::ranges::count_if(voters, [&](NodeId id) { return !is_up(id, report); });
  };
  const auto lack_majority = [&](const std::vector<NodeId>& voters) {
    return !voters.empty() && 2 * down(voters) >= std::ssize(voters);
  };
  return {
      .lacks_majority = lack_majority(report.voters) || lack_majority(report.outgoing),
      .lacks_copies = down(report.voters) != 0 || (report.is_placed() && report.voters.size() < 3),
      .is_in_one_zone = has_three_zones_ && has_majority_in_one_zone(report.voters)};
}

const Node* GroupJudge::find(NodeId id) const {
  const auto found = std::ranges::find(nodes_, id, &Node::id);
  return found == nodes_.end() ? nullptr : &*found;
}

/// A removed node votes until its groups have moved. Only their leaders know how it is.
bool GroupJudge::is_up(NodeId id, const GroupReport& report) const {
  if (const Node* const node = find(id)) return node->is_up;
  return report.leader != kNoNode && std::ranges::count(report.lagging, id) == 0;
}

bool GroupJudge::has_majority_in_one_zone(std::span<const NodeId> voters) const {
  return std::ranges::any_of(voters, [&](NodeId id) {
    const Node* const node = find(id);
    if (node == nullptr || node->zone.empty()) return false;
    const auto together = std::ranges::count_if(voters, [&](NodeId other_id) {
      const Node* const other = find(other_id);
      return other != nullptr && share_zone(*node, *other);
    });
    return 2 * together > std::ssize(voters);
  });
}

void Share::add(const GroupReport& report, NodeId node) {
  if (!report.is_heard() || !report.is_placed()) return;
  const bool is_wanted = std::ranges::count(report.wish, node) != 0;
  if (std::ranges::count(report.voters, node) + std::ranges::count(report.outgoing, node) != 0) {
    ++groups;
    bytes += report.size_bytes;
    moves_out += !is_wanted;
  } else if (is_wanted) {
    ++moves_in;
    bytes_left += report.bytes_left;
  }
}

}  // namespace sluice::placement
