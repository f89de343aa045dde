#include "segments/segment_table.h"

#include <algorithm>

#include "wire/check.h"

namespace sluice::segments {

void SegmentTable::add(const SegmentInfo& segment) {
  SLUICE_CHECK(segments_.empty() || segment.epoch > segments_.back().epoch);
  segments_.push_back(segment);
}

void SegmentTable::pop_front() {
  SLUICE_CHECK(!segments_.empty());
  SLUICE_CHECK(front().live_batches == 0 && front().live_others == 0);
  segments_.pop_front();
}

std::size_t SegmentTable::position_of(Epoch epoch) const {
  SLUICE_CHECK(!segments_.empty() && epoch >= segments_.front().epoch);
  // Most that is asked for is near the end, and there are no gaps.
  const std::size_t last = segments_.size() - 1;
  const std::uint64_t back = segments_.back().epoch - epoch;
  if (back <= last && segments_[last - back].epoch == epoch) return last - back;
  const auto at = std::ranges::lower_bound(segments_, epoch, {}, &SegmentInfo::epoch);
  SLUICE_CHECK(at != segments_.end() && at->epoch == epoch);
  return static_cast<std::size_t>(at - segments_.begin());
}

const SegmentInfo* SegmentTable::find(Epoch epoch) const {
  const auto at = std::ranges::lower_bound(segments_, epoch, {}, &SegmentInfo::epoch);
  return at != segments_.end() && at->epoch == epoch ? &*at : nullptr;
}

SegmentInfo& SegmentTable::segment(Epoch epoch) {
  // Each append asks for the active segment, which is the last one or the one before.
  if (auto at = segments_.end(); at != segments_.begin()) {
    if ((--at)->epoch == epoch) return *at;
    if (at != segments_.begin() && (--at)->epoch == epoch) return *at;
  }
  return segments_[position_of(epoch)];
}

void SegmentTable::count_in(Epoch epoch, RecordKind kind, std::uint64_t size_bytes) {
  SegmentInfo& at = segment(epoch);
  ++(is_batch(kind) ? at.live_batches : at.live_others);
  at.live_bytes += size_bytes + kDescriptorBytes;
}

SegmentInfo& SegmentTable::count_out(Epoch epoch, RecordKind kind, std::uint64_t size_bytes,
                                     std::uint32_t records) {
  SegmentInfo& at = segment(epoch);
  std::uint64_t& count = is_batch(kind) ? at.live_batches : at.live_others;
  const std::uint64_t bytes = size_bytes + records * kDescriptorBytes;
  SLUICE_CHECK(count >= records && at.live_bytes >= bytes);
  count -= records;
  at.live_bytes -= bytes;
  return at;
}

void SegmentTable::forget_file(Epoch epoch) {
  const auto at = segments_.begin() + static_cast<std::ptrdiff_t>(position_of(epoch));
  SLUICE_CHECK(at->dead());
  segments_.erase(at);
}

Epoch SegmentTable::oldest_alive(Epoch active) const {
  for (const SegmentInfo& at : segments_) {
    if (at.epoch >= active) break;
    if (at.live_batches + at.live_others > 0) return at.epoch;
  }
  return active;
}

std::optional<Epoch> SegmentTable::held_by_others(Epoch active) const {
  std::optional<Epoch> held;
  for (const SegmentInfo& at : segments_) {
    if (at.epoch >= active || at.live_batches > 0) break;
    if (at.live_others > 0) held = at.epoch;
  }
  return held;
}

}  // namespace sluice::segments
