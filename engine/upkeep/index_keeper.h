// Keeps the next start short and the memory small: writes the summaries of segments and the
// producers' checkpoint, and folds the index of each segment that has its final summary.
//
// The summary of the active segment is written from time to time, too. A start reads that segment
// anyway, but with a summary it knows what a damaged chunk had.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/group/producer_checkpoint.h"
#include "engine/upkeep/context.h"
#include "engine/upkeep/file_queue.h"
#include "segments/summary_builder.h"

namespace sluice::upkeep {

class IndexKeeper {
 public:
  /// `summaries`: those on disk. `unchecked_bytes`: of the log behind the producers' checkpoint.
  IndexKeeper(Context& context, FileQueue& files, std::set<Epoch> summaries,
              std::uint64_t unchecked_bytes);

  void on_chunk_closed(const segments::ChunkWrite& chunk);
  void tick();

  /// True if this keeper makes the segment's summary from memory.
  [[nodiscard]] bool builds(Epoch epoch) const;
  /// True if runs of the segment wait to be folded.
  [[nodiscard]] bool folds(Epoch epoch) const;
  /// Writes the final summary of a segment, and folds its runs if it had none.
  void store(const segments::SummaryBuilder& builder, FileQueue::Done done);
  /// The next start reads the segment instead.
  void discard(Epoch epoch);

  /// Somebody has removed the files.
  void on_files_removed();

  /// The stream has ended, and all of it is durable.
  void finish();
  /// Begins no further write.
  void stop() { stopping_ = true; }

 private:
  struct Folds {
    Epoch epoch;
    ChunkSeq last_seq;
    std::vector<std::pair<GroupId, segments::GroupIndex::Entry>> runs;
    std::size_t done = 0;
  };

  void write_sealed();
  void write_active();
  void write_checkpoint();
  void continue_checkpoint();
  void fold();
  void remove_summaries();

  Context& context_;
  FileQueue& files_;
  segments::SegmentLog& log_;
  std::set<Epoch> on_disk_;  // or on their way there
  std::uint64_t segments_gone_ = 0;
  bool stopping_ = false;

  std::optional<segments::SummaryBuilder> active_;
  std::deque<segments::SummaryBuilder> sealed_;  // oldest first
  bool writes_sealed_ = false;
  std::uint64_t next_sealed_ns_ = 0;  // after a failure
  std::deque<Folds> folds_;

  std::optional<segments::SummaryBuilder::Built> snapshot_;  // of active_, until it is durable
  ChunkSeq snapshot_seq_;                                    // the last chunk of the newest one
  std::uint64_t snapshot_ns_ = 0, snapshot_pause_ns_ = 0;
  std::uint64_t chunk_ns_ = 0;  // when a tick saw a new chunk
  ChunkSeq chunk_seen_;

  std::optional<group::ProducerCheckpointWriter> checkpoint_;
  GroupId checkpoint_next_;
  std::uint64_t unchecked_bytes_, checkpoint_bytes_ = 0;
  bool checkpoint_has_tables_ = false;
  bool checkpoint_is_missing_ = false;
  std::uint64_t unsettled_bytes_ = 0;  // of logs whose commit index was not known yet
  std::uint64_t next_checkpoint_ns_ = 0, checkpoint_pause_ns_ = 0;
};

}  // namespace sluice::upkeep
