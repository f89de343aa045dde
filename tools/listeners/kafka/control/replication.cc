#include "tools/listeners/kafka/control/replication.h"

#include <algorithm>
#include <string>
#include <utility>

namespace sluice::kafka {

const std::vector<client::Member>& Replication::members() {
  if (members_.empty()) members_ = cluster_.members().members;
  return members_;
}

std::size_t Replication::voters(std::uint32_t replicas) {
  if (replicas != kOnAllNodes) return replicas;
  return static_cast<std::size_t>(
      std::ranges::count(members(), client::Member::State::kVoter, &client::Member::state));
}

std::uint32_t Replication::minimum(const View& view) {
  std::uint32_t most = kOnAllNodes;
  for (const client::Member& member : members()) {
    const auto broker = view.brokers.find(member.node);
    if (broker != view.brokers.end() && member.state != client::Member::State::kRemoved)
      most = std::max<std::uint32_t>(most, broker->second.replicas);
  }
  return most;
}

std::uint32_t Replication::choose(const View& view, std::int32_t factor) {
  constexpr std::size_t kReplicasMax = 7;
  const std::uint32_t least = minimum(view);
  const bool places = least != kOnAllNodes;
  const std::size_t most = places ? kReplicasMax : voters();
  if (factor != -1 && (factor < 1 || std::cmp_greater(factor, most)))
    throw Refusal(ErrorCode::kInvalidReplicationFactor,
                  "the replication factor " + std::to_string(factor) + " is not between 1 and " +
                      (places ? "" : "the number of voters, ") + std::to_string(most));
  if (!places) return kOnAllNodes;
  const std::uint32_t replicas =
      std::max(least, static_cast<std::uint32_t>(std::max(factor, 1))) | 1;
  const auto fit = std::ranges::count_if(members(), &client::Member::takes_placed);
  if (std::cmp_less_equal(replicas, fit)) return replicas;
  throw Refusal(ErrorCode::kInvalidReplicationFactor,
                "the topic needs " + std::to_string(replicas) +
                    " replicas, an odd number and at least --kafka-replicas. Only " +
                    std::to_string(fit) +
                    " nodes take placed groups: add some with 'sluice member fill'");
}

std::uint32_t Replication::of(const Topic& topic) {
  constexpr std::uint32_t kReplicasMin = 3;  // for a group whose leader was not heard yet
  if (!placed_) placed_ = cluster_.placed_groups();
  const auto report = placed_->find(topic.partitions.front().group);
  if (report == placed_->end()) return kOnAllNodes;
  return std::max(kReplicasMin, static_cast<std::uint32_t>(report->second.wish.size()));
}

std::uint32_t Replication::to_grow(const Topic& topic) {
  constexpr int kLooksMax = 100;
  for (int looks = 0; looks < kLooksMax; ++looks, cluster_.pause(), placed_.reset()) {
    const std::uint32_t replicas = of(topic);
    if (replicas == kOnAllNodes || placed_->at(topic.partitions.front().group).is_heard())
      return replicas;
  }
  throw Refusal(ErrorCode::kRequestTimedOut,
                "partition 0 has no leader, so the topic's number of replicas is not known");
}

}  // namespace sluice::kafka
