#include "tools/listeners/kafka/control/owners.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace sluice::kafka {

GroupOwner owner_of(const std::string& topic, std::uint32_t partition, std::uint32_t copies_min) {
  const auto copies = static_cast<std::uint8_t>(copies_min > 1 ? std::min(copies_min, 255u) : 0);
  return {GroupOwner::Kind::kListener, "kafka", topic, partition, copies};
}

std::map<GroupId, GroupOwner> owners_of(const Topic& topic) {
  std::map<GroupId, GroupOwner> owners;
  for (std::uint32_t number = 0; const Partition& partition : topic.partitions)
    owners[partition.group] = owner_of(topic.name, number++, topic.copies_min);
  return owners;
}

bool OwnerKeeper::is_due(const std::shared_ptr<const View>& view) {
  if (std::exchange(view_, view) != view) take(*view);
  const Clock::time_point now = Clock::now();
  return std::ranges::any_of(pending_, [now](const auto& of) { return of.second.due_at <= now; });
}

void OwnerKeeper::take(const View& view) {
  const auto before = std::exchange(known_, {});
  for (const auto& [name, topic] : view.topics) {
    for (auto& [log, owner] : owners_of(*topic)) {
      known_[log] = owner.copies_min;
      const auto old = before.find(log);
      if (old == before.end() || old->second != owner.copies_min)
        pending_[log] = {std::move(owner)};
    }
  }
  std::erase_if(pending_, [&](const auto& of) { return !known_.contains(of.first); });
}

void OwnerKeeper::survey(Cluster& cluster, std::span<const NodeId> nodes) {
  std::vector<GroupId> logs;
  logs.reserve(pending_.size());
  for (const auto& [log, pending] : pending_) logs.push_back(log);
  const auto selection = client::GroupSelection::named(std::move(logs));
  for (const client::NodeStatus& node : cluster.statuses_of(nodes, selection)) {
    for (const client::GroupState& group : node.groups) {
      const auto found = pending_.find(group.group);
      if (found != pending_.end() && found->second.owner == group.owner) pending_.erase(found);
    }
  }
  has_surveyed_ = true;
}

void OwnerKeeper::record(Cluster& cluster, std::span<const NodeId> nodes) {
  // A request wakes its group, and the caller has other chores.
  constexpr std::size_t kOwnersMax = 500;
  constexpr std::chrono::seconds kPauseMax{300};
  if (!has_surveyed_) survey(cluster, nodes);
  const Clock::time_point now = Clock::now();
  std::map<GroupId, GroupOwner> due;
  for (const auto& [log, pending] : pending_) {
    if (pending.due_at <= now && due.size() < kOwnersMax) due[log] = pending.owner;
  }
  for (const auto& [log, code] : cluster.set_owners(due)) {
    if (code == Errc::kOk || code == Errc::kUnknownGroup) {
      pending_.erase(log);
      continue;
    }
    Pending& pending = pending_.at(log);
    pending.due_at = Clock::now() + pending.pause;
    pending.pause = std::min(2 * pending.pause, kPauseMax);
  }
}

}  // namespace sluice::kafka
