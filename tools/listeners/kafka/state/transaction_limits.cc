// Transactions: whom their limits refuse.
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/state/transactions.h"

namespace sluice::kafka {

Share Transactions::id_share(std::size_t user) const {
  return {ids_.users().at(user).usage.id_bytes, ids_.total().id_bytes, limits_.id_bytes_max};
}

Share Transactions::running_share(std::size_t user) const {
  return {ids_.users().at(user).usage.running_bytes, ids_.total().running_bytes,
          limits_.running_bytes_max};
}

Share Transactions::range_share(const Topic& topic) const {
  std::size_t own = 0;
  for (const Partition& one : topic.partitions) own += partition(one.group).aborted.size();
  return {static_cast<std::int64_t>(own), static_cast<std::int64_t>(range_count_),
          limits_.ranges_max};
}

bool Transactions::has_room_for_id(std::size_t user) const {
  return is_upgraded_ ? !id_share(user).is_exhausted() : ids_.size() < kIdsMax;
}

bool Transactions::has_room_to_run(std::string_view id) const {
  return is_upgraded_ ? !running_share(ids_.at(id).user).is_exhausted()
                      : ids_.total().running_bytes <= kRunningBytesMax;
}

ErrorCode Transactions::check_partitions(const std::vector<LogOffset>& ends,
                                         const Context& context) const {
  // No share is exhausted below half of the limit, so usually no topic is summed up.
  const bool is_crowded = static_cast<std::int64_t>(range_count_) >= limits_.ranges_max / 2;
  std::set<const Topic*> summed;
  for (const auto& [log, end] : ends) {
    const Topic* const topic = context.topic_of(log);
    if (topic == nullptr) return ErrorCode::kUnknownTopicOrPartition;
    const bool is_full =
        is_upgraded_
            ? is_crowded && summed.insert(topic).second && range_share(*topic).is_exhausted()
            : range_count_ >= kRangesMax || partition(log).aborted.size() >= kPartitionRangesMax;
    if (is_full) return ErrorCode::kPolicyViolation;
  }
  return ErrorCode::kNone;
}

}  // namespace sluice::kafka
