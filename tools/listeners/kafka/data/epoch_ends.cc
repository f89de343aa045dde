#include "tools/listeners/kafka/data/epoch_ends.h"

#include <cstdint>

#include "tools/listeners/kafka/data/partitions.h"

namespace sluice::kafka {
namespace {

/// If the client is ahead, this node may not know of a recovery yet, and would miss its cut.
ErrorCode epoch_error(std::int32_t of_client, std::int32_t own) {
  if (is_fenced(of_client, own)) return ErrorCode::kFencedLeaderEpoch;
  return of_client >= kFirstLeaderEpoch && of_client > own ? ErrorCode::kUnknownLeaderEpoch
                                                           : ErrorCode::kNone;
}

}  // namespace

void find_epoch_ends(const OffsetForLeaderEpochRequest& request, const Call& call, const View* view,
                     const Logs& logs) {
  OffsetForLeaderEpochResponse response;
  for (const OffsetForLeaderEpochRequest::Topic& asked : request.topics) {
    const RequestedTopic topic(view, asked.name, call, Grant::kRead | Grant::kStatus,
                               "kafka_list_offsets");
    auto& results = response.topics.emplace_back(asked.name).partitions;
    for (const OffsetForLeaderEpochRequest::Partition& wanted : asked.partitions) {
      const RequestedTopic::Found found = topic.find(wanted.index, logs, /*watches=*/false);
      auto& result = results.emplace_back(found.error, wanted.index);
      if (found.error != ErrorCode::kNone) continue;
      result.error_code = epoch_error(wanted.current_leader_epoch, view->leader_epoch());
      if (result.error_code != ErrorCode::kNone || wanted.leader_epoch < 0) continue;
      const auto cuts = topic.topic().cuts.find(found.partition->group);
      result.leader_epoch = wanted.leader_epoch;
      // No record was read in epoch 0. Programs name it when they set only an offset.
      const bool may_be_cut =
          wanted.leader_epoch >= kFirstLeaderEpoch && cuts != topic.topic().cuts.end();
      result.end_offset = may_be_cut ? cuts->second.end_of(wanted.leader_epoch) : LogCuts::kNotCut;
    }
  }
  call.answer(response);
}

}  // namespace sluice::kafka
