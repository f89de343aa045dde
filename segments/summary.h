// The summary of a segment: all that a start needs of its chunks, without the entries of clients.
//
//   header 136 | items, 72 each | copies of records | runs (summary_run.h)
//   \------------------ the front -----------------/
//
// An item is a record of the node's own state with its copy, or a run of batches. The items are in
// the order of the stream, so a start replays them as it would replay the records. So a summary
// says what its segment *held*: later cuts, moves and trims apply to it.
//
// It has only chunks that were on stable storage. So it is a durable mark too, and never brings a
// torn tail back. The stream stays the truth: without its summary, a segment is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "segments/group_index.h"
#include "segments/segment_log.h"
#include "segments/version_3_generated.h"
#include "wire/result.h"

namespace sluice::segments {

inline constexpr std::size_t kSummaryHeaderBytes = 136;
static_assert(sizeof(SummaryHeader) == kSummaryHeaderBytes && sizeof(SummaryItem) == 72);

/// The front of a summary.
struct Summary {
  Epoch epoch;
  bool sealed = false;  // no chunk of the stream follows in this segment
  ChunkSeq first_seq = {}, last_seq = {};
  std::uint64_t previous_checksum = 0, last_checksum = 0;
  Epoch oldest_epoch = {};  // as the last chunk states it
  StreamBase base = {};
  std::uint64_t file_bytes = 0;
  std::uint32_t end_offset = 0;     // behind the last chunk
  std::uint32_t padding_bytes = 0;  // for SegmentInfo::count_chunk()
  std::vector<SummaryItem> items = {};
  std::vector<std::byte> copies = {};  // of the items that are no runs, in their order

  [[nodiscard]] std::size_t front_bytes() const {
    return kSummaryHeaderBytes + items.size() * sizeof(SummaryItem) + copies.size();
  }
};

/// Precondition: `front` has summary.front_bytes().
void write_summary_front(std::span<std::byte> front, const Options& options,
                         const Summary& summary);

/// The size of the front, as the first bytes of a file state it. 0: this is no summary.
[[nodiscard]] std::uint64_t summary_front_bytes(std::span<const std::byte> file);

/// Errors  kTruncated, kBadMagic, kBadVersion, kBadChecksum, kWrongIdentity (another directory or
///         shard), kDamaged (another segment), kBadContent.
[[nodiscard]] Result<Summary> read_summary(std::span<const std::byte> file, const Options& options,
                                           Epoch epoch);

/// The entry of an index for a run. Precondition: run.batch_count() > 0.
[[nodiscard]] GroupIndex::Entry folded_entry(Epoch epoch, const SummaryItem& run);

}  // namespace sluice::segments
