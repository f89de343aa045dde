// Plans one read of the disk for the readers of one or many logs.
#pragma once

#include <cstddef>
#include <span>

#include "engine/storage/read_window.h"
#include "segments/group_index.h"

namespace sluice::serving {

/// The batches of one log that a reader lacks.
struct Lack {
  const segments::GroupIndex* index = nullptr;
  std::size_t position = 0;    // of the first one, which is not folded
  std::size_t bytes_left = 0;  // the first one is read however large it is

  [[nodiscard]] const segments::Location& location() const {
    return index->batch(position).location;
  }
};

/// Plans the oldest of the lacking batches, and those that follow it in its segment, whichever log
/// they belong to. So logs that share a segment share its reads. Changes `lacks`, which must not be
/// empty.
void plan_read(storage::ReadWindow& window, std::span<Lack> lacks, ChunkSeq written);

}  // namespace sluice::serving
