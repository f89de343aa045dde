// ConsumerGroup: the targets of the members, and their steps towards them.
#include <algorithm>
#include <limits>
#include <utility>

#include "tools/listeners/kafka/groups/assignor.h"
#include "tools/listeners/kafka/groups/consumer_group.h"
#include "tools/listeners/kafka/groups/topic_matcher.h"

namespace sluice::kafka {
namespace {

/// Returns the sorted logs of the partitions that a member reports as its own. Group 0, which is
/// the log of no partition, stands for a deleted one.
std::vector<GroupId> reported_logs(const View& view,
                                   const std::vector<ConsumerGroup::Request::Topic>& topics) {
  std::vector<GroupId> logs;
  for (const auto& [id, numbers] : topics) {
    const Topic* const topic = view.find_by_id(id);
    for (const std::int32_t number : numbers) {
      const Partition* const partition = topic != nullptr ? topic->find(number) : nullptr;
      logs.push_back(partition != nullptr ? partition->group : GroupId(0));
    }
  }
  std::ranges::sort(logs);
  return logs;
}

/// A heartbeat without a report releases nothing. The state has forgotten the topic of a deleted
/// partition, so any reported partition that the member does not own may be that one.
bool has_released(const State& state, const StoredMember& member,
                  const ConsumerGroup::Request& request,
                  const std::vector<OwnedPartition>& partitions) {
  if (partitions.empty()) return true;
  if (!request.topics) return false;
  const std::vector<GroupId> reported = reported_logs(state.view(), *request.topics);
  const bool reports_others =
      std::ranges::any_of(reported, [&](GroupId log) { return !member.owns(log); });
  return std::ranges::none_of(partitions, [&](const OwnedPartition& partition) {
    if (!state.place_of(partition.log)) return reports_others;
    return std::ranges::binary_search(reported, partition.log);
  });
}

}  // namespace

std::vector<GroupId> logs_of(const std::vector<OwnedPartition>& partitions) {
  std::vector<GroupId> logs;
  logs.reserve(partitions.size());
  for (const OwnedPartition& partition : partitions) logs.push_back(partition.log);
  return logs;
}

bool owns_deleted(const State& state, const StoredMember& member) {
  const auto is_deleted = [&](const OwnedPartition& owned) { return !state.place_of(owned.log); };
  return std::ranges::any_of(member.assigned, is_deleted) ||
         std::ranges::any_of(member.revoking, is_deleted);
}

std::vector<std::pair<const Topic*, std::vector<std::int32_t>>> by_topic(
    const State& state, const std::vector<GroupId>& logs) {
  std::map<std::string_view, std::vector<std::int32_t>> numbers;
  for (const GroupId log : logs) {
    if (const State::Place place = state.place_of(log))
      numbers[place.topic->name].push_back(place.partition);
  }
  std::vector<std::pair<const Topic*, std::vector<std::int32_t>>> topics;
  topics.reserve(numbers.size());
  for (auto& [name, all] : numbers) topics.emplace_back(state.view().find(name), std::move(all));
  return topics;
}

// --- targets -------------------------------------------------------------------------------------

std::vector<GroupId> ConsumerGroup::target_of(const StoredMember& member) const {
  const auto found = members_.find(member.id);
  return found != members_.end() ? found->second.target : logs_of(member.assigned);
}

void ConsumerGroup::follow_topics() {
  if (std::exchange(view_revision_, state_.view_revision()) == state_.view_revision()) return;
  TopicMatcher matcher(state_.view());
  subscribed_ = 0;
  for (auto& [id, member] : members_) {
    member.topics = matcher.topics_of(member.subscription);
    subscribed_ += member.topics.size();
  }
  needs_targets_ = needs_targets_ || partition_counts() != partition_counts_;
}

std::map<GroupId, std::size_t> ConsumerGroup::partition_counts() const {
  std::map<GroupId, std::size_t> counts;
  for (const auto& [id, member] : members_) {
    for (const Topic* const topic : member.topics)
      counts[topic->partitions.front().group] = topic->partitions.size();
  }
  return counts;
}

void ConsumerGroup::update_targets() {
  if (!std::exchange(needs_targets_, false) && !needs_epoch_) return;
  partition_counts_ = partition_counts();
  std::vector<AssignorMember> wishes;
  for (const auto& [id, member] : members_) {
    AssignorMember& wish =
        wishes.emplace_back(AssignorMember{{}, logs_of(member.assigned), member.instance_id});
    for (const Topic* const topic : member.topics) {
      if (!std::ranges::binary_search(member.forbidden, topic->partitions.front().group))
        wish.topics.push_back(topic);
    }
  }
  std::vector<std::vector<GroupId>> targets =
      assignor_of(members_) == kRangeAssignor ? assign_ranges(wishes) : assign_uniformly(wishes);
  auto target = targets.begin();
  for (auto& [id, member] : members_) {
    needs_epoch_ |= *target != member.target;
    member.target = std::move(*target++);
  }
  if (std::exchange(needs_epoch_, false))
    epoch_ = epoch_ == std::numeric_limits<std::int32_t>::max() ? 1 : epoch_ + 1;
}

// --- one member ----------------------------------------------------------------------------------

void ConsumerGroup::release(std::vector<OwnedPartition>& partitions) {
  for (const OwnedPartition& partition : std::exchange(partitions, {})) owned_.erase(partition.log);
}

void ConsumerGroup::reconcile(Member& member, const Request& request, std::int64_t now_ms) {
  // In the group's epoch, a member has nothing outside of its target.
  if (member.epoch == epoch_ && member.assigned.size() == member.target.size()) return;
  std::vector<OwnedPartition> assigned, revoking = member.revoking;
  for (const OwnedPartition& partition : member.assigned) {
    const bool stays = std::ranges::binary_search(member.target, partition.log);
    (stays ? assigned : revoking).push_back(partition);
  }

  Timers& timers = timers_.at(member.id);
  if (has_released(state_, member, request, revoking)) {
    release(revoking);
    timers.revocation_ends_ms = kNeverMs;
    change(member, member.epoch, epoch_);
    for (const GroupId log : member.target) {
      if (owned_.insert(log).second) assigned.push_back({log, epoch_});
    }
  } else if (assigned.size() < member.assigned.size()) {
    timers.revocation_ends_ms = now_ms + member.rebalance_ms;
    next_expiry_ms_ = std::min(next_expiry_ms_, timers.revocation_ends_ms);
  }
  std::ranges::sort(assigned, {}, &OwnedPartition::log);
  std::ranges::sort(revoking, {}, &OwnedPartition::log);
  member.has_confirmed &= assigned == member.assigned;
  change(member, member.assigned, assigned);
  change(member, member.revoking, revoking);
  if (changed_.contains(member.id)) member.previous_epoch = request.member_epoch;
}

ConsumerGroup::Response ConsumerGroup::respond(Member& member, const Request& request) {
  // Kafka's default has nine heartbeats in a session. A member that waits for partitions asks
  // more often.
  const bool waits = member.revoking.empty() && member.assigned.size() < member.target.size();
  Response response{.member_id = member.id,
                    .member_epoch = member.epoch,
                    .heartbeat_interval_ms = std::min(session_ms_ / 9, waits ? 500 : 5000)};
  // An answer can be lost, so the assignment is repeated until the member has reported it.
  if (member.has_confirmed && !request.topics) return response;
  const std::vector<GroupId> logs = logs_of(member.assigned);
  member.has_confirmed = request.topics && reported_logs(state_.view(), *request.topics) == logs;
  response.assignment = ConsumerGroupHeartbeatResponse::Assignment{};
  for (auto& [topic, numbers] : by_topic(state_, logs))
    response.assignment->topics.push_back({topic->id, std::move(numbers)});
  return response;
}

}  // namespace sluice::kafka
