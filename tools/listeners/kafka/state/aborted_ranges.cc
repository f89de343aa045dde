#include "tools/listeners/kafka/state/aborted_ranges.h"

#include <algorithm>

namespace sluice::kafka {

bool AbortedRanges::covers(std::int64_t producer_id, std::int64_t offset) const {
  return has(producer_id, offset) || has(AbortedRange::kAllProducers, offset);
}

bool AbortedRanges::has(std::int64_t producer_id, std::int64_t offset) const {
  const AbortedRange* const range = ranges_.lower_bound({producer_id, offset});
  return range != nullptr && range->producer_id == producer_id && range->first <= offset;
}

void AbortedRanges::add(std::span<const AbortedRange> ranges) {
  for (const AbortedRange& range : ranges) {
    if (range.first <= range.last) ranges_.insert(range);
  }
}

void AbortedRanges::drop_below(std::int64_t offset) {
  ranges_.erase_below(offset, [](const AbortedRange&) { return true; });
}

bool AbortedList::add_batch(const AbortedRanges& aborted, std::int64_t producer_id,
                            std::int64_t base_offset) {
  const auto place = std::ranges::lower_bound(skipped_, producer_id);
  const bool is_skipped = place != skipped_.end() && *place == producer_id;
  if (!aborted.covers(producer_id, base_offset)) return !is_skipped;
  if (is_skipped) return true;
  skipped_.insert(place, producer_id);
  entries_.push_back({producer_id, base_offset});
  return true;
}

void AbortedList::add_marker(std::int64_t producer_id, bool commits) {
  if (!commits) std::erase(skipped_, producer_id);
}

}  // namespace sluice::kafka
