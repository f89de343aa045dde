// SegmentLog: which segments are cleaned on a full disk, where their records move into the reserve.
#include <algorithm>

#include "segments/file_plan.h"
#include "segments/segment_log.h"

namespace sluice::segments {

/// With the padding of their chunks, which end where the cleaner's reads end.
std::uint64_t SegmentLog::bytes_when_moved(std::uint64_t live_bytes) const {
  return live_bytes + live_bytes / 64 + live_bytes * kBlockBytes / options_.chunk_bytes_max +
         kBlockBytes;
}

/// The node can be killed at any moment, and must start any number of times. So one empty segment
/// stays, and the one before it gets no more than a start can write again (shorten.h).
std::uint64_t SegmentLog::room_for_moves() const {
  const std::uint64_t left = active_bytes_left();
  if (empty_segments_ < 2 || !can_use_spares()) return left / 4;
  const std::uint64_t unused = options_.chunk_bytes_max;  // at the end of a segment, at most
  return left - std::min(left, unused) + options_.segment_bytes / 4 +
         (empty_segments_ - 2) * (options_.segment_bytes - unused);
}

std::optional<std::vector<const SegmentInfo*>> SegmentLog::gainful_segments() const {
  if (writes_refused_) return std::nullopt;
  std::vector<const SegmentInfo*> gainful;
  for (std::size_t i = 0; i < table_.size() && table_.at(i).epoch < active_->epoch; ++i) {
    const SegmentInfo& segment = table_.at(i);
    if (segment.dead()) {
      // Nothing more moves before this one gives its space back.
      const bool goes = segment.died_in > durable_seq_ || may_lose_records(segment);
      if (goes && segment.stands_to == Epoch{}) return std::nullopt;
      continue;
    }
    const std::uint64_t padding = bytes_when_moved(segment.live_bytes) - segment.live_bytes;
    const bool gains = segment.dead_bytes() >= padding + segment.file_bytes / 32;
    // What is not durable yet cannot be read back.
    if (gains && segment.last_seq <= durable_seq_) gainful.push_back(&segment);
  }
  // The oldest segment needs no stub, and so no free block.
  std::ranges::stable_sort(gainful, {}, [this](const SegmentInfo* segment) {
    return segment->live_bytes + (segment == &table_.front() ? 0 : options_.segment_bytes / 8);
  });
  return gainful;
}

std::vector<Epoch> SegmentLog::segments_for_full_disk() const {
  const auto gainful = gainful_segments();
  if (!gainful) return {};
  // Entries of leaders can take a part of a larger room meanwhile.
  const std::uint64_t round_bytes = options_.segment_bytes * (std::max(empty_segments_, 3u) - 2);
  std::uint64_t left = std::min(room_for_moves(), round_bytes);
  std::vector<Epoch> epochs;
  for (const SegmentInfo* segment : *gainful) {
    const std::uint64_t bytes = bytes_when_moved(segment->live_bytes);
    if (bytes > left) continue;
    left -= bytes;
    epochs.push_back(segment->epoch);
  }
  std::ranges::sort(epochs);
  return epochs;
}

/// Small writes leave mostly padding. With more empty segments, they begin the next one themselves.
bool SegmentLog::leave_sparse_active() {
  if (!taken_over_ || !active_ || !reserve_is_short_) return false;
  const auto gainful = gainful_segments();
  const SegmentInfo& active = table_.segment(active_->epoch);
  const std::uint64_t size = options_.segment_bytes;
  const std::uint64_t needed = kBlockBytes + active.padding_bytes + active.live_bytes;
  const std::uint64_t dead = active_->end_offset - std::min(active_->end_offset, needed);
  const bool can_move = empty_segments_ == 2 && can_use_spares() &&
                        bytes_when_moved(active.live_bytes) + 2 * kBlockBytes <= size / 4;
  active_->is_left = gainful && can_move && dead >= (gainful->empty() ? size / 2 : size / 8);
  if (active_->is_left && !prepared_) files_->hurry();
  return active_->is_left && prepared_;
}

}  // namespace sluice::segments
