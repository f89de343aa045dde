// The id of a new data directory. Like a UUID, it has some fixed bits that tell its kind.
//
// A disk that was sized for a reserve of three segments may have no room for a fourth. So only
// directories that were made with four keep four by default. Version 0.3.0 and older ones made all
// bits at random, and only compare ids.
#pragma once

#include <cstdint>

#include "wire/ids.h"

namespace sluice::storage {

inline constexpr std::uint64_t kFourSegmentsMark = 0x534c5534;  // "SLU4", the upper half of `low`

[[nodiscard]] constexpr DirectoryId new_directory_id(DirectoryId random) {
  return {random.high, kFourSegmentsMark << 32 | (random.low & 0xffff'ffff)};
}

/// Empty segments that each stream keeps without Config::disk_reserve_bytes. The fourth is for
/// small writes and the cleaner.
[[nodiscard]] constexpr std::uint32_t default_reserve_segments(DirectoryId id) {
  return id.low >> 32 == kFourSegmentsMark ? 4 : 3;
}

}  // namespace sluice::storage
