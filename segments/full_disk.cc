// SegmentLog: which segments are cleaned on a full disk, where their records move into the reserve.
#include "segments/full_disk.h"

#include <algorithm>

#include "segments/file_plan.h"
#include "segments/reserve_budget.h"
#include "segments/segment_log.h"
#include "segments/shorten.h"

namespace sluice::segments {

bool is_needed_for_cut(const SegmentTable& table, const SegmentInfo& segment) {
  if (segment.cut_from == Epoch{}) return false;
  for (std::size_t i = 0; i < table.size() && table.at(i).epoch < segment.epoch; ++i) {
    const SegmentInfo& older = table.at(i);
    if (older.epoch >= segment.cut_from && older.stands_to == Epoch{}) return true;
  }
  return false;
}

bool frees_previous_segment(const SegmentLog& log) {
  const SegmentTable& table = log.segments();
  const std::uint64_t size = log.options().segment_bytes;
  std::size_t end = table.size();
  while (end > 0 && table.at(end - 1).first_seq == ChunkSeq{}) --end;
  const bool active_has_chunks = log.active_bytes_left() < size - kBlockBytes;
  if (active_has_chunks) --end;
  if (end == 0) return false;
  const SegmentInfo& previous = table.at(end - 1);
  return previous.has_chunks() && previous.live_bytes <= log.active_bytes_left() / 4 &&
         previous.dead_bytes() >= size / 2 && !is_needed_for_cut(table, previous);
}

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
  const std::uint64_t in_active = active_->is_left ? 0 : left - std::min(left, unused);
  return in_active + reserve_budget(options_.segment_bytes).rewritten_bytes +
         (empty_segments_ - 2) * (options_.segment_bytes - unused);
}

/// The same with all that a start can write again, and not just a quarter. Version 0.3.0 writes
/// only a quarter again, so this is the last resort.
std::uint64_t SegmentLog::room_for_large_move() const {
  if (!can_use_spares()) return 0;
  const std::uint64_t size = options_.segment_bytes;
  // The rest is for records of the node that come meanwhile.
  const std::uint64_t alive_max = std::min(size / 4 * 3, rewritten_bytes_max(options_) / 15 * 14);
  if (empty_segments_ >= 2)
    return room_for_moves() - reserve_budget(size).rewritten_bytes + alive_max;
  const std::uint64_t kept = std::max(size / 16, std::uint64_t{2} * options_.chunk_bytes_max);
  return std::min(alive_max - std::min(alive_max, active_live_bytes()),
                  active_bytes_left() - std::min(active_bytes_left(), kept));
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
    if (!gains || segment.last_seq > durable_seq_) continue;
    if (segment.epoch > held_to_ && !is_needed_for_cut(table_, segment))
      gainful.push_back(&segment);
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
  const std::uint64_t room = room_for_moves();
  // The last quarter leaves one empty segment, and none to give up for a stub. So it is used only
  // if a segment is sure to come back.
  const bool has_last_quarter = empty_segments_ >= 2 && can_use_spares();
  bool is_sure = !has_last_quarter || files_->has_stub_file();
  std::uint64_t planned = 0;
  std::vector<Epoch> epochs;
  for (const SegmentInfo* segment : *gainful) {
    const std::uint64_t bytes = bytes_when_moved(segment->live_bytes);
    const bool is_oldest = segment == &table_.front();
    const std::uint64_t kept =
        is_sure || is_oldest ? 0 : reserve_budget(options_.segment_bytes).rewritten_bytes;
    if (planned + bytes > std::min(room - kept, round_bytes)) continue;
    planned += bytes;
    is_sure |= is_oldest;
    epochs.push_back(segment->epoch);
  }
  std::ranges::sort(epochs);
  if (!epochs.empty()) return epochs;
  for (const SegmentInfo* segment : *gainful) {
    if (segment->damaged) continue;  // a batch may stay in it, and its repair needs room
    const bool comes_back = files_->has_stub_file() || segment == &table_.front();
    if (comes_back && bytes_when_moved(segment->live_bytes) <= room_for_large_move())
      return {segment->epoch};
  }
  return {};
}

/// Small writes leave mostly padding. With more empty segments, they begin the next one themselves.
bool SegmentLog::leave_sparse_active() {
  if (!taken_over_ || !active_ || !reserve_is_short_) return false;
  const auto gainful = gainful_segments();
  const SegmentInfo& active = table_.segment(active_->epoch);
  const std::uint64_t size = options_.segment_bytes;
  const std::uint64_t needed = kBlockBytes + active.padding_bytes + active.live_bytes;
  const std::uint64_t dead = active_->end_offset - std::min(active_->end_offset, needed);
  const bool can_move =
      empty_segments_ == 2 && can_use_spares() &&
      bytes_when_moved(active.live_bytes) + 2 * kBlockBytes <= reserve_budget(size).rewritten_bytes;
  const bool can_go = active.epoch > held_to_ && !is_needed_for_cut(table_, active);
  const bool is_worth_it =
      gainful && can_move && can_go && dead >= (gainful->empty() ? size / 2 : size / 8);
  if (is_worth_it || (gainful && !gainful->empty())) files_->want_stub_file();
  active_->is_left = is_worth_it && (files_->has_stub_file() || &active == &table_.front());
  if (active_->is_left && !prepared_) files_->hurry();
  return active_->is_left && prepared_;
}

}  // namespace sluice::segments
