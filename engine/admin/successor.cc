#include "engine/admin/successor.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>

#include "engine/admin/survey.h"

namespace sluice::admin {
namespace {

std::uint64_t entries_lacked_by(NodeId node, const std::vector<client::NodeStatus>& nodes) {
  std::uint64_t entries = 0;
  for (const client::NodeStatus& leader : nodes)
    entries += leader.figures.of(Figure::kLagEntries, node.value());
  return entries;
}

}  // namespace

NodeId next_voter(NodeId leaving, const std::vector<client::Member>& members,
                  const std::vector<client::NodeStatus>& nodes) {
  using State = client::Member::State;
  std::optional<std::tuple<std::ptrdiff_t, bool, std::uint64_t, NodeId>> best;
  for (const client::Member& learner : members) {
    const auto can_vote = [&](const client::NodeStatus& node) {
      return node.node == learner.node && fitness_of(node).may_grow;
    };
    if (learner.state != State::kLearner || learner.is_drained ||
        std::ranges::none_of(nodes, can_vote))
      continue;
    const auto shares_zone = [&](const client::Member& other) {
      return other.state == State::kVoter && other.node != leaving && !other.zone.empty() &&
             other.zone == learner.zone;
    };
    const std::tuple rank(std::ranges::count_if(members, shares_zone), !learner.takes_placed,
                          entries_lacked_by(learner.node, nodes), learner.node);
    if (!best || rank < *best) best = rank;
  }
  return best ? std::get<NodeId>(*best) : kNoNode;
}

}  // namespace sluice::admin
