// Decides when segments are synced. Only the fsync policies interval and never need it, since they
// write chunks without durability. Does no IO: GroupCommit writes and syncs.
//
// One sync covers all unsynced segments, file by file, newest first. It makes durable what was
// written when it began.
//
//   state    event                                      next state
//   idle     begin()                                    syncing
//   syncing  on_segment_synced(), others are left       syncing
//   syncing  on_segment_synced(), it was the last       idle
//
// While idle, a sync is due if a segment was written to since the last sync began, and one of these
// holds:
//
//   policy    reason
//   both      a vote or the directory of a peer is written: it counts only when it is durable
//   interval  the interval is over
//   never     a new segment was begun: old ones can be retired only after a sync
//   always    chunks are left from a weaker policy
//   all       the policy has changed
#pragma once

#include <vector>

#include "engine/config.h"
#include "segments/segment_log.h"
#include "wire/ids.h"

namespace sluice::storage {

class SegmentSync {
 public:
  explicit SegmentSync(FsyncPolicy::Kind policy) : policy_(policy) {}

  /// `last_seq`: the newest chunk of the old policy. A vote in a durable write counts only when the
  /// chunks around it are synced too.
  void set_policy(FsyncPolicy::Kind policy, ChunkSeq last_seq) {
    policy_ = policy;
    at_once_seq_ = last_seq;
  }

  /// `chunk` is on its way to the disk, without durability.
  void on_write(const segments::ChunkWrite& chunk);
  void on_interval_over() { interval_over_ = true; }

  /// `written_seq`: all chunks up to it are written.
  [[nodiscard]] bool due(ChunkSeq written_seq) const;

  /// Begins a sync of all chunks up to `written_seq`. It may miss the writes in flight: name them
  /// again with on_write(). Precondition: may_begin().
  void begin(ChunkSeq written_seq);
  [[nodiscard]] bool may_begin() const { return !syncing() && !unsynced_.empty(); }

  /// While syncing: the segment to sync now.
  [[nodiscard]] Epoch segment() const { return syncing_.back(); }
  /// It is on stable storage, or retired.
  void on_segment_synced() { syncing_.pop_back(); }
  [[nodiscard]] bool syncing() const { return !syncing_.empty(); }
  /// When the sync is over, all chunks up to this one are durable.
  [[nodiscard]] ChunkSeq target_seq() const { return target_seq_; }

  /// True if everything that was written is durable.
  [[nodiscard]] bool all_synced() const { return !syncing() && unsynced_.empty(); }

 private:
  FsyncPolicy::Kind policy_;
  std::vector<Epoch> unsynced_;  // written to since the last sync began, or while it began
  std::vector<Epoch> syncing_;
  ChunkSeq target_seq_;
  ChunkSeq at_once_seq_;  // newest chunk with a vote or a peer that no sync covers; 0 if none
  bool interval_over_ = false;
};

}  // namespace sluice::storage
