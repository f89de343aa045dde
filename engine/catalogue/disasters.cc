#include "engine/catalogue/disasters.h"

#include <algorithm>

namespace sluice::catalogue {

Catalogue without_lost(Catalogue now, std::span<const NodeId> lost, NodeId leader) {
  const Catalogue beyond = left_alone(now, leader);
  const std::size_t voters_before = now.with(State::kVoter).size();
  const auto is_lost = [&](const Member& member) {
    return std::ranges::count(lost, member.node) != 0;
  };
  if (std::erase_if(now.members, is_lost) == 0) return now;
  now.revision = now.fence_revision = beyond.revision;
  now.directory = beyond.directory;
  const std::size_t voters = now.with(State::kVoter).size();
  if (2 * voters <= voters_before) now.last_node = beyond.last_node;
  for (Member& member : now.members) {
    if (voters == 0 && member.node == leader) member.state = State::kVoter;
  }
  return now;
}

std::vector<NodeId> restored_voters(std::span<const std::string> zones, std::size_t count) {
  std::vector<NodeId> nodes;
  for (std::uint32_t number = 1; number <= zones.size(); ++number) nodes.emplace_back(number);
  const auto rank_in_zone = [&](NodeId node) {
    const std::size_t at = node.value() - 1;
    return zones[at].empty() ? 0 : std::ranges::count(zones.first(at), zones[at]);
  };
  std::ranges::sort(nodes, {}, [&](NodeId node) { return std::pair(rank_in_zone(node), node); });
  nodes.resize(count);
  std::ranges::sort(nodes);
  return nodes;
}

std::expected<Catalogue, std::string> with_restored_shares(Catalogue founded,
                                                           std::span<const std::string> zones,
                                                           std::size_t voter_count) {
  constexpr std::size_t kAddedBytesMax = 128;  // the identity and the mark of the users come later
  if (founded.members.size() != zones.size() || founded.last_node.value() != zones.size()) {
    return std::unexpected("the restore has spread the groups over the nodes 1 to " +
                           std::to_string(zones.size()) + ": name exactly these with --peer");
  }
  const std::vector<NodeId> voters = restored_voters(zones, voter_count);
  for (Member& member : founded.members) {
    member.zone = zones[member.node.value() - 1];
    member.fill = Fill::kFilled;
    if (!std::ranges::binary_search(voters, member.node)) member.state = State::kLearner;
  }
  founded.ranges = {{GroupId(0), voters}};
  founded.has_placed = true;
  founded.is_large =
      zones.size() > kMembersMax || encode(founded).size() + kAddedBytesMax > founded.bytes_max();
  return founded;
}

}  // namespace sluice::catalogue
