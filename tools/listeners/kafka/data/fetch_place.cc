#include "tools/listeners/kafka/data/fetch_place.h"

#include "tools/listeners/kafka/data/partitions.h"
#include "tools/listeners/kafka/rights.h"

namespace sluice::kafka {

FetchPlace place_of(const FetchRequest& request, const Caller& caller, const View* view,
                    const Logs& logs) {
  if (view == nullptr || request.session_id != 0 || request.session_epoch != -1) return {};
  FetchPlace place;
  bool is_all_here = true;
  for (const FetchRequest::Topic& asked : request.topics) {
    const Topic* const topic = topic_by_key(*view, asked.name);
    if (topic == nullptr || !may_on_topic(caller, Grant::kRead, *topic)) return {};
    place.ends.reserve(place.ends.size() + asked.partitions.size());
    for (const FetchRequest::Partition& wanted : asked.partitions) {
      const Partition* const partition = topic->find(wanted.index);
      const GroupView* const group = partition != nullptr ? logs.peek(partition->group) : nullptr;
      if (leadership_error(group) != ErrorCode::kNone) return {};
      if (is_fenced(wanted.current_leader_epoch, view->leader_epoch())) return {};
      if (wanted.fetch_offset > high_watermark(*partition, *group)) return {};
      const std::size_t shard = logs.shard_of(partition->group);
      is_all_here &= shard == logs.thread();
      if (wanted.fetch_offset == high_watermark(*partition, *group)) {
        place.ends.push_back({&logs.slot(partition->group), group->data_index});
      } else if (!place.shard || shard == logs.thread()) {
        place.shard = shard;
      }
    }
  }
  if (place.shard || is_all_here || request.max_wait_ms <= 0 || request.min_bytes <= 0)
    return {.shard = place.shard.value_or(logs.thread())};
  place.shard = logs.thread();
  place.wait_ns = static_cast<std::uint64_t>(request.max_wait_ms) * kMsNs;
  return place;
}

}  // namespace sluice::kafka
