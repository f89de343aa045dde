// Two no-ops with a meaning for the count of a log's data entries (README.md, "Counts of data").
// Their first sequence names them, so older programs read them as ordinary no-ops.
#pragma once

#include <cstdint>
#include <cstring>
#include <optional>

#include "wire/batch.h"

namespace sluice {

/// Each entry stands for one that `sluice salvage` could not read, and counts as data.
inline constexpr Sequence kLostDataSequence{0x4154'4144'5453'4F4C};  // "LOSTDATA"
/// The one entry has eight bytes: the number of data entries before it.
inline constexpr Sequence kCountMarkSequence{0x544E'554F'4341'5444};  // "DTACOUNT"

[[nodiscard]] inline bool is_lost_data(BatchView batch) {
  return batch.kind() == BatchKind::kNoop && batch.producer() == kNoProducer &&
         batch.first_sequence() == kLostDataSequence;
}

[[nodiscard]] inline bool counts_as_data(BatchView batch) {
  return batch.kind() == BatchKind::kData || is_lost_data(batch);
}

/// Returns the number that a count mark names. Empty: the batch is no count mark.
[[nodiscard]] inline std::optional<std::uint64_t> marked_count(BatchView batch) {
  if (batch.kind() != BatchKind::kNoop || batch.producer() != kNoProducer ||
      batch.first_sequence() != kCountMarkSequence) {
    return std::nullopt;
  }
  const auto entry = *batch.begin();
  std::uint64_t count = 0;
  if (entry.size() != sizeof count) return std::nullopt;
  std::memcpy(&count, entry.data(), sizeof count);
  return count;
}

}  // namespace sluice
