// A gap stands where a log lacks records, and names the sequence of the last missing one
// (README.md, "Gaps").
#pragma once

#include <cstdint>

#include "wire/batch.h"
#include "wire/copy_notes.h"
#include "wire/data_count.h"
#include "wire/ids.h"
#include "wire/writers.h"

namespace sluice {

/// A note of this producer is a gap.
inline constexpr ProducerId kGapProducer{0x534C'4741'5053'0001};

/// The sequence of a gap whose last record has no writer, or is not known.
inline constexpr Sequence kUnknownRecord{1};
/// That of a gap which takes the ones before it back: the first record of the log follows.
inline constexpr Sequence kNoRecord{2};

/// Returns 0 if the batch is no gap.
[[nodiscard]] inline Sequence gap_sequence(BatchView batch) {
  if (batch.kind() != BatchKind::kNoop) return {};
  if (batch.producer() == kGapProducer) return batch.first_sequence();
  return is_lost_data(batch) ? kUnknownRecord : Sequence{};
}

/// A copy of release 0.5.0 has no gaps. But its first note of the place tells if it has begun at
/// index 1 of the source, or later.
inline constexpr Sequence kPlaceAtBeginning{3}, kLaterPlace{4};

/// Returns client::Entry::sequence for a batch without data.
[[nodiscard]] inline Sequence internal_sequence(BatchView batch) {
  if (batch.producer() != kCopyPlace) return gap_sequence(batch);
  return batch.first_sequence() == Sequence(1) ? kPlaceAtBeginning : kLaterPlace;
}

/// Returns the sequence of a writer's record, and 0 if the batch has no such records.
[[nodiscard]] inline Sequence writer_sequence(BatchView batch, Index index) {
  const bool is_record = batch.kind() == BatchKind::kData && batch.version() > 1 &&
                         batch.producer() == kWriterProducer;
  return is_record ? batch.first_sequence() + (index - batch.first_index()) : Sequence{};
}

/// The sequence of a run which says that no entry up to its index has a writer. Release 0.5.0
/// forgot earlier writers, so the lack of their runs does not prove that.
inline constexpr Sequence kPlainEntries{5};

/// A snapshot of producers has the runs of a writer's records, and gaps, under this id and the next
/// ones. Release 0.5.0 keeps them like producers.
inline constexpr ProducerId kFirstRunProducer{0x534C'5255'0000'0000};
[[nodiscard]] constexpr bool is_run_producer(ProducerId id) {
  return id.value() >> 32 == kFirstRunProducer.value() >> 32;
}

}  // namespace sluice
