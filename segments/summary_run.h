// A run in a summary: batches of data of one group and term that follow each other in its log and
// lie in one segment. About 13 bytes for each say where it lies, and who appended it.
//
//   checksum 8 | bytes of the batches 4 | 0 4 | batches | zeros to a multiple of 8
//
// A batch is its header_checksum and then numbers in LEB128: the bytes since the end of the batch
// before / 8, its size / 8, the chunks since that batch, and its entries * 2. That last number is 1
// more if the batch does not continue the sequence of the producer before. Then the producer, its
// epoch and the first sequence follow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "segments/group_index.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::segments {

/// A reader that needs one batch of a run unfolds all of them.
inline constexpr std::uint16_t kRunBatchesMax = 4096;

/// What a batch says besides its place in the log.
struct BatchFacts {
  ProducerId producer;
  Sequence first_sequence;
  BatchKind kind{};
  bool has_producers = false;  // of a folded run, which has no other facts but its time
  ProducerEpoch epoch{};
  std::uint32_t stamp_s = 0;  // since 1970
};
static_assert(sizeof(BatchFacts) == 24);

struct RunBatches {
  std::vector<GroupIndex::Entry> entries;
  std::vector<BatchFacts> facts;  // one for each entry, without a time
};

class RunWriter {
 public:
  /// Precondition: the batch lies behind the one before.
  void add(const GroupIndex::Entry& batch, const BatchFacts& facts);

  [[nodiscard]] std::size_t size_bytes() const;
  /// Precondition: `out` has size_bytes().
  void write(std::span<std::byte> out) const;

 private:
  std::vector<std::byte> batches_;
  std::uint32_t end_offset_ = 0;
  ChunkSeq seq_;
  BatchFacts next_;  // if the producer goes on
};

/// No run of so many batches is longer.
[[nodiscard]] std::size_t run_bytes_max(std::uint32_t batch_count);

/// `bytes` begin at the place of the folded entry `run` in its summary. More bytes may follow.
/// Errors  kTruncated, kBadChecksum, kBadContent: these are not the batches of this entry.
[[nodiscard]] Result<RunBatches> read_run(std::span<const std::byte> bytes,
                                          const GroupIndex::Entry& run);

}  // namespace sluice::segments
