// ConsumerGroup: its members of the classic protocol. A member's epoch is its generation.
#include <algorithm>
#include <utility>

#include "tools/listeners/kafka/groups/consumer_group.h"
#include "tools/listeners/kafka/groups/consumer_protocol.h"

namespace sluice::kafka {
namespace {

/// Returns true if a join reports an existing partition that its member does not own.
bool claims_too_much(const State& state, const ConsumerGroup::Request& join,
                     const StoredMember* member) {
  // A join names its topics, so such a partition may be one of a deleted topic.
  if (member != nullptr && owns_deleted(state, *member)) return false;
  for (const auto& [id, numbers] : *join.topics) {
    const Topic* const topic = state.view().find_by_id(id);
    for (const std::int32_t number : numbers) {
      const Partition* const partition = topic != nullptr ? topic->find(number) : nullptr;
      if (partition != nullptr && (member == nullptr || !member->owns(partition->group)))
        return true;
    }
  }
  return false;
}

}  // namespace

ErrorCode identify_classic(const StoredMembers& group, std::string_view id,
                           const std::optional<std::string>& instance_id) {
  const StoredMember* const member = group.find(id);
  if (member != nullptr && member->classic && (!instance_id || instance_id == member->instance_id))
    return ErrorCode::kNone;
  if (!instance_id) return ErrorCode::kUnknownMemberId;
  for (const auto& [owner_id, owner] : group.members) {
    if (owner.instance_id == instance_id) return error_for_stranger(id, owner_id);
  }
  return ErrorCode::kUnknownMemberId;
}

/// A dynamic member asks for its id first, and nothing remembers that. So its id may be unknown.
ErrorCode ConsumerGroup::admit_classic(const Heartbeat& join, const Member* member,
                                       const Member* of_instance) const {
  const Request& request = join.request;
  if (!join.has_new_id && request.instance_id && (of_instance == nullptr || of_instance != member))
    return error_for_stranger(request.member_id,
                              of_instance != nullptr ? std::string_view(of_instance->id) : "");
  if (member != nullptr && (!member->classic || member->instance_id != request.instance_id))
    return ErrorCode::kUnknownMemberId;
  // With a current generation, it would commit its old positions when it gives these partitions up.
  if (claims_too_much(state_, request, member)) return ErrorCode::kUnknownMemberId;

  const Member* const before = member != nullptr ? member : of_instance;
  const auto all_offer = [&](const ClassicJoin::Protocol& protocol) {
    return std::ranges::all_of(members_, [&](const auto& entry) {
      const Member& other = entry.second;
      return &other == before || !other.classic || other.classic->offers(protocol.name);
    });
  };
  if (std::ranges::none_of(join.classic->protocols, all_offer))
    return ErrorCode::kInconsistentGroupProtocol;
  const bool has_place = before != nullptr || members_.size() < kMembersMax;
  return has_place ? ErrorCode::kNone : ErrorCode::kGroupMaxSizeReached;
}

ErrorCode ConsumerGroup::hear(const std::string& id, const std::optional<std::string>& instance_id,
                              std::int32_t generation, std::int64_t now_ms) {
  const StoredMembers& stored = state_.members_of(name_);
  if (const ErrorCode error = identify_classic(stored, id, instance_id); error != ErrorCode::kNone)
    return error;
  const StoredMember& member = *stored.find(id);
  if (generation < member.epoch) return ErrorCode::kIllegalGeneration;
  timers_[id].session_ends_ms = now_ms + member.classic->session_ms;
  // The conversion has interrupted the rebalance that gave out this generation.
  return generation > member.epoch ? ErrorCode::kRebalanceInProgress : ErrorCode::kNone;
}

SyncGroupResponse ConsumerGroup::sync(const SyncGroupRequest& request, std::int64_t now_ms) {
  const ErrorCode error =
      hear(request.member_id, request.group_instance_id, request.generation_id, now_ms);
  if (error != ErrorCode::kNone) return {.error_code = error};
  const StoredMember& member = *state_.members_of(name_).find(request.member_id);
  if ((request.protocol_type && *request.protocol_type != kConsumerProtocol) ||
      (request.protocol_name && !member.classic->offers(*request.protocol_name)))
    return {.error_code = ErrorCode::kInconsistentGroupProtocol};
  timers_.at(member.id).sync_ends_ms = kNeverMs;
  std::map<std::string, std::vector<std::int32_t>> topics;
  for (auto& [topic, numbers] : by_topic(state_, logs_of(member.assigned)))
    topics[topic->name] = std::move(numbers);
  return {.protocol_type = std::string(kConsumerProtocol),
          .protocol_name = request.protocol_name.value_or(""),
          .assignment = assignment_bytes(std::move(topics))};
}

/// A join stops all partitions of an eager member. So it waits until all that it lacks are free.
bool ConsumerGroup::has_step(const Member& member) const {
  if (member.epoch != epoch_) return true;
  return member.assigned.size() < member.target.size() &&
         std::ranges::all_of(
             member.target, [&](GroupId log) { return member.owns(log) || !owned_.contains(log); });
}

ErrorCode ConsumerGroup::heartbeat(const HeartbeatRequest& request, std::int64_t now_ms) {
  const ErrorCode error =
      hear(request.member_id, request.group_instance_id, request.generation_id, now_ms);
  if (error != ErrorCode::kNone && error != ErrorCode::kRebalanceInProgress) return error;
  if (view_revision_ != state_.view_revision()) next_expiry_ms_ = 0;  // a round follows the topics
  const Member* const member = find(request.member_id);
  Timers& timers = timers_.at(request.member_id);
  if (member == nullptr || (error == ErrorCode::kNone && !has_step(*member))) {
    timers.join_ends_ms = kNeverMs;
    return error;
  }
  timers.join_ends_ms = std::min(timers.join_ends_ms, now_ms + member->rebalance_ms);
  next_expiry_ms_ = std::min(next_expiry_ms_, timers.join_ends_ms);
  return ErrorCode::kRebalanceInProgress;
}

}  // namespace sluice::kafka
