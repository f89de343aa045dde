// Coordinator: offsets that are committed in a transaction.
#include <utility>

#include "tools/listeners/kafka/groups/coordinator.h"

namespace sluice::kafka {
namespace {

OffsetCommitRequest as_plain(const TxnOffsetCommitRequest& request) {
  OffsetCommitRequest plain{request.group_id, request.generation_id, request.member_id,
                            request.group_instance_id};
  for (const auto& [name, partitions] : request.topics) {
    auto& copies = plain.topics.emplace_back(name).partitions;
    for (const TxnOffsetCommitRequest::Partition& partition : partitions)
      copies.push_back({.index = partition.index,
                        .committed_offset = partition.committed_offset,
                        .committed_leader_epoch = partition.committed_leader_epoch,
                        .committed_metadata = partition.committed_metadata});
  }
  return plain;
}

/// Producers know other codes than consumers.
ErrorCode error_for_producer(ErrorCode error) {
  if (error == ErrorCode::kStaleMemberEpoch || error == ErrorCode::kInvalidTxnState)
    return ErrorCode::kIllegalGeneration;
  return error == ErrorCode::kProducerFenced ? ErrorCode::kInvalidProducerEpoch : error;
}

TxnOffsetCommitResponse for_producer(const OffsetCommitResponse& plain) {
  TxnOffsetCommitResponse response;
  for (const auto& [name, partitions] : plain.topics) {
    auto& copies = response.topics.emplace_back(name).partitions;
    for (const auto& [index, error] : partitions)
      copies.push_back({index, error_for_producer(error)});
  }
  return response;
}

}  // namespace

ErrorCode Coordinator::admit_in_transaction(const OffsetCommitRequest& request,
                                            const MayRead& may_read) {
  if (request.group_id.size() > kNameBytesMax) return ErrorCode::kInvalidGroupId;
  if (request.generation_id < 0 && !may_use(request.group_id, may_read))
    return ErrorCode::kGroupAuthorizationFailed;
  // A request that waited here could count for the next transaction.
  if (switches_.contains(request.group_id)) return ErrorCode::kCoordinatorLoadInProgress;
  // Older clients name no member. Only their transactional id fences them.
  if (request.generation_id < 0 && request.member_id.empty()) return ErrorCode::kNone;
  note_sender(request.group_id, request.member_id, may_read);
  const ErrorCode error = admit_commit(request);
  // This code is fatal for a producer. Kafka does not send it either: the member has the right
  // generation.
  return error == ErrorCode::kRebalanceInProgress ? ErrorCode::kNone : error;
}

void Coordinator::commit_in_transaction(const TxnOffsetCommitRequest& request,
                                        const MayRead& may_read,
                                        Answer<TxnOffsetCommitResponse> answer) {
  const OffsetCommitRequest plain = as_plain(request);
  if (const ErrorCode error = admit_in_transaction(plain, may_read); error != ErrorCode::kNone)
    return answer(refusal(request, error));
  const auto wrap = [&](command::Commit offsets) {
    return command::Transact{command::AddOffsets{term_,
                                                 request.transactional_id,
                                                 {request.producer_id, request.producer_epoch},
                                                 request.group_id,
                                                 std::move(offsets.offsets),
                                                 offsets.member_id,
                                                 offsets.member_epoch}};
  };
  store_offsets(plain, may_read, wrap,
                [to = std::move(answer)](const OffsetCommitResponse& response) {
                  to(for_producer(response));
                });
}

void Coordinator::refuse_unstable(OffsetFetchResponse::Group& group) const {
  const std::set<GroupId> pending = state_.transactions().pending_logs(group.group_id);
  if (pending.empty()) return;
  for (auto& [name, results] : group.topics) {
    const Topic* const topic = state_.view().find(name);
    for (OffsetFetchResponse::Partition& result : results) {
      const Partition* const partition = topic != nullptr ? topic->find(result.index) : nullptr;
      if (result.error_code == ErrorCode::kNone && partition != nullptr &&
          pending.contains(partition->group))
        result = {.index = result.index, .error_code = ErrorCode::kUnstableOffsetCommit};
    }
  }
}

TxnOffsetCommitResponse refusal(const TxnOffsetCommitRequest& request, ErrorCode error) {
  return for_producer(refusal(as_plain(request), error));
}

}  // namespace sluice::kafka
