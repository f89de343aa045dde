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
#include <cstring>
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
  static constexpr std::size_t kBatchBytesMax = 8 + 5 + 5 + 10 + 5 + 10 + 3 + 10;

  /// Precondition: the batch lies behind the one before. Inline: it runs for each appended batch.
  void add(const Location& at, std::uint64_t header_checksum, std::uint32_t entry_count,
           const BatchFacts& facts) {
    if (batches_.size() - used_ < kBatchBytesMax) grow();
    const bool goes_on = facts.producer == producer_ &&
                         (facts.producer == kNoProducer ||
                          (facts.epoch == epoch_ && facts.first_sequence == next_sequence_));
    std::byte* const begin = batches_.data() + used_;
    std::memcpy(begin, &header_checksum, sizeof header_checksum);
    std::byte* out = put(begin + sizeof header_checksum, (at.offset - end_offset_) / 8);
    out = put(out, at.size_bytes / 8);
    out = put(out, at.seq - seq_);
    out = put(out, std::uint64_t{entry_count} * 2 + (goes_on ? 0 : 1));
    if (!goes_on) {
      out = put(out, (producer_ = facts.producer).value());
      out = put(out, (epoch_ = facts.epoch).value());
      out = put(out, facts.first_sequence.value());
    }
    used_ += static_cast<std::size_t>(out - begin);
    end_offset_ = at.offset + at.size_bytes;
    seq_ = at.seq;
    next_sequence_ = facts.first_sequence + entry_count;
  }
  void add(const GroupIndex::Entry& batch, const BatchFacts& facts) {
    add(batch.location, batch.header_checksum, batch.entry_count, facts);
  }

  [[nodiscard]] std::size_t size_bytes() const;
  /// Precondition: `out` has size_bytes().
  void write(std::span<std::byte> out) const;

 private:
  static std::byte* put(std::byte* out, std::uint64_t number) {
    for (; number >= 0x80; number >>= 7) *out++ = static_cast<std::byte>(number | 0x80);
    *out++ = static_cast<std::byte>(number);
    return out;
  }
  void grow();

  std::vector<std::byte> batches_;
  std::size_t used_ = 0;
  // Of the batch before.
  ChunkSeq seq_;
  ProducerId producer_;
  Sequence next_sequence_;
  std::uint32_t end_offset_ = 0;
  ProducerEpoch epoch_;
};

/// No run of so many batches is longer.
[[nodiscard]] std::size_t run_bytes_max(std::uint32_t batch_count);

/// `bytes` begin at the place of the folded entry `run` in its summary. More bytes may follow.
/// Errors  kTruncated, kBadChecksum, kBadContent: these are not the batches of this entry.
[[nodiscard]] Result<RunBatches> read_run(std::span<const std::byte> bytes,
                                          const GroupIndex::Entry& run);

}  // namespace sluice::segments
