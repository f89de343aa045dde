// Coordinator: committed offsets.
#include <set>
#include <utility>

#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/groups/coordinator.h"
#include "tools/listeners/kafka/state/answered_offsets.h"

namespace sluice::kafka {
namespace {

ErrorCode partition_problem(const Topic* topic, std::int32_t partition,
                            const Coordinator::MayRead& may_read) {
  if (topic != nullptr && !may_read(*topic)) return ErrorCode::kTopicAuthorizationFailed;
  const bool exists = topic != nullptr && topic->find(partition) != nullptr;
  return exists ? ErrorCode::kNone : ErrorCode::kUnknownTopicOrPartition;
}

/// Any other epoch may be one of another cluster. It could make consumers ignore this cluster's
/// metadata, or see a truncation.
std::int32_t epoch_to_store(const View& view, std::int32_t epoch) {
  return epoch == view.leader_epoch() ? epoch : kNoLeaderEpoch;
}

}  // namespace

bool Coordinator::moves_forward(const OffsetCommitRequest& request) const {
  const StoredGroup* const stored = state_.find_group(request.group_id);
  if (stored == nullptr) return true;
  for (const auto& [name, partitions] : request.topics) {
    const Topic* const topic = state_.view().find(name);
    for (const OffsetCommitRequest::Partition& partition : partitions) {
      if (topic == nullptr || topic->find(partition.index) == nullptr) continue;
      const auto old = stored->offsets.find(topic->find(partition.index)->group);
      if (old == stored->offsets.end() || partition.committed_offset > old->second.offset)
        return true;
    }
  }
  return false;
}

ErrorCode Coordinator::admit_commit(const OffsetCommitRequest& request) {
  if (request.group_id.size() > kNameBytesMax) return ErrorCode::kInvalidGroupId;
  // As for any group whose consumers run.
  if (request.generation_id < 0 && old_members_.awaits_any(request.group_id, host_.now_ms()) &&
      moves_forward(request))
    return ErrorCode::kUnknownMemberId;
  if (const StoredMembers& stored = state_.members_of(request.group_id); !stored.members.empty()) {
    if (request.generation_id < 0) return ErrorCode::kUnknownMemberId;
    // A classic member that another process has replaced must not join again.
    if (stored.find(request.member_id) == nullptr)
      return cluster_tag_of_member(request.member_id)
                 ? identify_classic(stored, request.member_id, request.group_instance_id)
                 : ErrorCode::kUnknownMemberId;
    const bool may_skip =
        old_members_.awaits(request.group_id, request.member_id, host_.now_ms()) &&
        moves_forward(request);
    return may_skip ? ErrorCode::kStaleMemberEpoch
                    : ErrorCode::kNone;  // the state checks the epoch
  }
  const auto group = groups_.find(request.group_id);
  if (group != groups_.end()) return group->second.members.admit_commit(request, host_.now_ms());
  // Without a generation, a consumer chooses its partitions itself.
  return request.generation_id < 0 ? ErrorCode::kNone : ErrorCode::kUnknownMemberId;
}

void Coordinator::commit(const OffsetCommitRequest& request, const MayRead& may_read,
                         Answer<OffsetCommitResponse> answer) {
  if (request.generation_id < 0 && !may_use(request.group_id, may_read))
    return answer(refusal(request, ErrorCode::kGroupAuthorizationFailed));
  if (switches_.contains(request.group_id))
    return defer(request, answer, [=, this] { commit(request, may_read, answer); });
  note_sender(request.group_id, request.member_id, may_read);
  if (const ErrorCode error = admit_commit(request); error != ErrorCode::kNone)
    return answer(refusal(request, error));
  store_offsets(
      request, may_read, [](command::Commit commit) { return commit; }, std::move(answer));
}

void Coordinator::store_offsets(const OffsetCommitRequest& request, const MayRead& may_read,
                                const std::function<Command(command::Commit)>& wrap,
                                Answer<OffsetCommitResponse> answer) {
  OffsetCommitResponse response;
  command::Commit commit{term_, request.group_id};
  if (!state_.members_of(request.group_id).members.empty()) {
    commit.member_id = request.member_id;
    commit.member_epoch = request.generation_id;
  }
  // A commit names its topics. So a position in a deleted topic could count for its successor.
  const StoredMember* const member = state_.members_of(request.group_id).find(request.member_id);
  const bool has_old_positions = member != nullptr && owns_deleted(state_, *member);
  for (const auto& [name, partitions] : request.topics) {
    const Topic* const topic = state_.view().find(name);
    response.topics.push_back({.name = name});
    for (const OffsetCommitRequest::Partition& partition : partitions) {
      std::string metadata = partition.committed_metadata.value_or("");
      ErrorCode error = partition_problem(topic, partition.index, may_read);
      if (error == ErrorCode::kNone && has_old_positions &&
          !member->owns(topic->find(partition.index)->group))
        error = ErrorCode::kUnknownTopicOrPartition;
      if (metadata.size() > kMetadataBytesMax) error = ErrorCode::kOffsetMetadataTooLarge;
      response.topics.back().partitions.push_back({partition.index, error});
      if (error != ErrorCode::kNone) continue;
      commit.offsets.push_back({topic->find(partition.index)->group, partition.committed_offset,
                                std::move(metadata),
                                epoch_to_store(state_.view(), partition.committed_leader_epoch)});
    }
  }
  if (commit.offsets.empty()) return answer(response);
  const bool is_classic = member != nullptr && member->classic;
  auto done = [response = std::move(response), answer = std::move(answer),
               is_classic](ErrorCode error) mutable {
    if (error == ErrorCode::kStaleMemberEpoch && is_classic) error = ErrorCode::kIllegalGeneration;
    if (error == ErrorCode::kMessageTooLarge) error = ErrorCode::kInvalidCommitOffsetSize;
    for (auto& topic : response.topics) {
      for (auto& partition : topic.partitions) {
        if (partition.error_code == ErrorCode::kNone) partition.error_code = error;
      }
    }
    answer(response);
  };
  if (!admits_offsets(commit, may_read.user)) return done(ErrorCode::kInvalidCommitOffsetSize);
  host_.propose(wrap(std::move(commit)), std::move(done));
  claim(request.group_id, may_read.user);
}

OffsetFetchResponse Coordinator::fetch(const OffsetFetchRequest& request, const MayRead& may_read,
                                       std::int64_t connection) {
  OffsetFetchResponse response;
  const auto fetch_one = [&](const OffsetFetchRequest::Group& asked) {
    OffsetFetchResponse::Group group = fetch_group(asked, may_read);
    if (request.require_stable) refuse_unstable(group);
    if (group.error_code == ErrorCode::kNone) old_members_.on_fetch(asked.group_id, connection);
    return group;
  };
  if (request.groups.empty())  // before version 8
    response.topics = fetch_one({request.group_id, {}, -1, request.topics}).topics;
  std::set<std::string_view> seen;  // a short request must not get a huge answer
  for (const OffsetFetchRequest::Group& group : request.groups) {
    if (seen.insert(group.group_id).second) response.groups.push_back(fetch_one(group));
  }
  return response;
}

OffsetFetchResponse::Group Coordinator::fetch_group(const OffsetFetchRequest::Group& request,
                                                    const MayRead& may_read) {
  if (may_read.on_group(request.group_id) == GroupRights::OnGroup::kNone)
    return {request.group_id, {}, ErrorCode::kGroupAuthorizationFailed};
  if (request.member_epoch > 0 && is_consumer_group(request.group_id)) {
    const StoredMember* const member =
        state_.members_of(request.group_id).find(request.member_id.value_or(""));
    if (member == nullptr) return {request.group_id, {}, ErrorCode::kUnknownMemberId};
    if (member->epoch != request.member_epoch)
      return {request.group_id, {}, ErrorCode::kStaleMemberEpoch};
    old_members_.remove(request.group_id, member->id);
  }
  static const StoredGroup kNoGroup;
  const std::optional<StoredGroup> decided = with_decided_offsets(state_, request.group_id);
  const StoredGroup* const stored = decided ? &*decided : state_.find_group(request.group_id);
  const auto& offsets = (stored != nullptr ? *stored : kNoGroup).offsets;
  OffsetFetchResponse::Group response{request.group_id};
  if (!request.topics) {
    std::map<std::string_view, std::vector<OffsetFetchResponse::Partition>> topics;
    for (const auto& [log, committed] : offsets) {
      const auto [topic, partition] = state_.place_of(log);
      if (!may_read(*topic)) continue;
      topics[topic->name].push_back({.index = partition,
                                     .committed_offset = committed.offset,
                                     .committed_leader_epoch = committed.leader_epoch,
                                     .metadata = committed.metadata});
    }
    for (auto& [name, partitions] : topics)
      response.topics.push_back({std::string(name), std::move(partitions)});
    return response;
  }
  std::set<GroupId> seen;  // a short request must not get a huge answer
  for (const auto& [name, indexes] : *request.topics) {
    const Topic* const topic = state_.view().find(name);
    response.topics.push_back({.name = name});
    for (const std::int32_t index : indexes) {
      OffsetFetchResponse::Partition& partition = response.topics.back().partitions.emplace_back();
      partition.index = index;
      // A partition that does not exist has no offset. That is no error.
      const ErrorCode error = partition_problem(topic, index, may_read);
      if (error == ErrorCode::kTopicAuthorizationFailed) partition.error_code = error;
      if (error != ErrorCode::kNone) continue;
      const auto found = offsets.find(topic->find(index)->group);
      if (found == offsets.end()) continue;
      partition.committed_offset = found->second.offset;
      partition.committed_leader_epoch = found->second.leader_epoch;
      if (seen.insert(found->first).second) partition.metadata = found->second.metadata;
    }
  }
  return response;
}

void Coordinator::delete_offsets(const OffsetDeleteRequest& request, const MayRead& may_read,
                                 Answer<OffsetDeleteResponse> answer) {
  const auto refuse = [&](ErrorCode error) { answer(refusal(request, error)); };
  const Membership* const members = find_busy(request.group_id);
  if (!may_use(request.group_id, may_read)) return refuse(ErrorCode::kGroupAuthorizationFailed);
  if (switches_.contains(request.group_id)) return refuse(ErrorCode::kCoordinatorLoadInProgress);
  if (members != nullptr && members->protocol_type() != kConsumerProtocol)
    return refuse(ErrorCode::kNonEmptyGroup);
  const bool is_stored = state_.find_group(request.group_id) != nullptr;
  if (members == nullptr && !is_stored) return refuse(ErrorCode::kGroupIdNotFound);

  const auto used =
      members != nullptr ? members->subscriptions() : consumer_topics(request.group_id);
  OffsetDeleteResponse response;
  command::DeleteOffsets remove{term_, request.group_id};
  for (const auto& [name, partitions] : request.topics) {
    const Topic* const topic = state_.view().find(name);
    response.topics.push_back({.name = name});
    for (const auto& [index] : partitions) {
      ErrorCode error = partition_problem(topic, index, may_read);
      if (error == ErrorCode::kNone && (!used || used->contains(name)))
        error = ErrorCode::kGroupSubscribedToTopic;
      response.topics.back().partitions.push_back({index, error});
      if (error == ErrorCode::kNone) remove.logs.push_back(topic->find(index)->group);
    }
  }
  if (remove.logs.empty() || !is_stored) return answer(response);
  host_.propose(std::move(remove), [response = std::move(response),
                                    answer = std::move(answer)](ErrorCode error) {
    answer(error == ErrorCode::kNone ? response : OffsetDeleteResponse{.error_code = error});
  });
}

OffsetCommitResponse refusal(const OffsetCommitRequest& request, ErrorCode error) {
  OffsetCommitResponse response;
  for (const auto& [name, partitions] : request.topics) {
    response.topics.push_back({.name = name});
    for (const OffsetCommitRequest::Partition& partition : partitions)
      response.topics.back().partitions.push_back({partition.index, error});
  }
  return response;
}

/// Version 1 has errors only in the partitions.
OffsetFetchResponse refusal(const OffsetFetchRequest& request, ErrorCode error) {
  OffsetFetchResponse response{.error_code = error};
  for (const OffsetFetchRequest::Group& group : request.groups)
    response.groups.push_back({group.group_id, {}, error});
  if (!request.topics) return response;
  for (const auto& [name, indexes] : *request.topics) {
    response.topics.push_back({.name = name});
    for (const std::int32_t index : indexes)
      response.topics.back().partitions.push_back({.index = index, .error_code = error});
  }
  return response;
}

OffsetDeleteResponse refusal(const OffsetDeleteRequest&, ErrorCode error) {
  return {.error_code = error};
}

}  // namespace sluice::kafka
