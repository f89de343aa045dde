// Finds the batches of a run without its summary, in a segment whose chunks are damaged.
//
// The header of a batch has a checksum of its own, and names the checksum of the batch before it.
// The index knows the checksums at both ends of a run. So the batches are linked from both ends,
// wherever they lie, and no chunk has to be valid. What remains between the two chains is a *gap*:
// a folded entry whose batches only another node has.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <tuple>

#include "segments/chunk_check.h"
#include "segments/summary_run.h"

namespace sluice::segments {

/// Returns the gap for the entries from `first` to `last` of a folded entry. It counts as one
/// batch, and its size is an estimate.
[[nodiscard]] GroupIndex::Entry gap_in(const GroupIndex::Entry& run, Index first, Index last,
                                       std::uint64_t last_checksum);

/// A batch with a valid header. Its payload is not verified, and its location has no chunk.
struct FoundBatch {
  GroupId group;
  GroupIndex::Entry entry;
  BatchFacts facts;
  std::uint64_t previous_checksum = 0;
};

/// Looks for headers from `offset` on, and skips the payload of each one. Returns the first offset
/// that it has not looked at.
std::uint64_t find_batches(const Options& options, const SegmentBytes& segment,
                           std::uint64_t offset,
                           const std::function<void(const FoundBatch&)>& on_batch);

/// The batches of data that were found in one segment.
class BatchSearch {
 public:
  /// `seq`: any chunk of the segment, for the locations. The chunks before the offset `intact_to`
  /// are verified.
  BatchSearch(ChunkSeq seq, std::uint64_t intact_to) : seq_(seq), intact_to_(intact_to) {}

  void add(FoundBatch batch);
  [[nodiscard]] bool has(std::uint64_t checksum) const { return by_checksum_.contains(checksum); }

  /// Returns the batches of a run or a gap, with at most one gap among them.
  ///   previous_checksum  of the batch before the run
  [[nodiscard]] RunBatches parts_of(const GroupIndex::Entry& run, GroupId group,
                                    std::uint64_t previous_checksum) const;
  /// The same from the end of the run alone.
  [[nodiscard]] RunBatches parts_of(const GroupIndex::Entry& run) const;

 private:
  ChunkSeq seq_;
  std::uint64_t intact_to_;
  std::map<std::uint64_t, FoundBatch> by_checksum_;
  /// The checksums of batches in verified chunks, by group, term and previous checksum. Other bytes
  /// could be an entry of a client that imitates the next batch.
  std::map<std::tuple<GroupId, Term, std::uint64_t>, std::uint64_t> successors_;
};

}  // namespace sluice::segments
