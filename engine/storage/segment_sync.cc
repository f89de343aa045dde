#include "engine/storage/segment_sync.h"

#include <algorithm>
#include <utility>

#include "wire/check.h"

namespace sluice::storage {

void SegmentSync::on_write(const segments::ChunkWrite& chunk) {
  if (chunk.durable_at_once) at_once_seq_ = std::max(at_once_seq_, chunk.seq);
  if (unsynced_.empty() || unsynced_.back() != chunk.epoch) unsynced_.push_back(chunk.epoch);
}

bool SegmentSync::due(ChunkSeq written_seq) const {
  if (!may_begin()) return false;
  const bool at_once = at_once_seq_ != ChunkSeq{} && at_once_seq_ <= written_seq;
  const bool segment_begun = policy_ == FsyncPolicy::Kind::kNever && unsynced_.size() > 1;
  return at_once || segment_begun || interval_over_ || policy_ == FsyncPolicy::Kind::kAlways;
}

void SegmentSync::begin(ChunkSeq written_seq) {
  SLUICE_CHECK(may_begin());
  std::swap(syncing_, unsynced_);  // both keep their memory
  target_seq_ = written_seq;
  if (at_once_seq_ <= written_seq) at_once_seq_ = {};
  interval_over_ = false;
}

}  // namespace sluice::storage
