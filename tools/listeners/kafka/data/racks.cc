#include "tools/listeners/kafka/data/racks.h"

#include <utility>

namespace sluice::kafka {

Racks::Route Racks::find_route(std::string_view rack, const View& view) const {
  std::shared_ptr<const Replicas> replicas = replicas_.look();
  if (replicas->is_in_zone(node_, rack)) return {.is_own = true};
  if (!replicas->has_zone(rack)) return {};
  // The host knows of a lost connection seconds before the Replicas do.
  std::vector<NodeId> brokers = host_.nodes_that_claim(view.state_group);
  std::erase_if(brokers, [&](NodeId node) { return !replicas->is_in_zone(node, rack); });
  return {.brokers = std::move(brokers), .replicas = std::move(replicas)};
}

NodeId Racks::redirect(const Route& route, const Call& call, const GroupView& group,
                       std::int64_t offset, bool has_records, std::uint64_t now_ns) {
  const NodeId follower = route.replicas->read_replica(group, route.brokers);
  if (follower == kNoNode) return kNoNode;
  return redirects_.send({call.connection(), group.group, offset, has_records}, now_ns) ? follower
                                                                                        : kNoNode;
}

NodeId Racks::toward_leader(const GroupView& group, std::uint64_t now_ns) const {
  if (group.leader != kNoNode) return group.leader == node_ ? kNoNode : group.leader;
  std::vector<NodeId> others;
  for (const NodeId voter : group.voters())
    if (voter != node_) others.push_back(voter);
  // The choice varies, because a voter may run no listener.
  constexpr std::uint64_t kTurnNs = 1'000'000;
  return others.empty() ? kNoNode : others[now_ns / kTurnNs % others.size()];
}

}  // namespace sluice::kafka
