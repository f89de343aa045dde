// What stays of a stream with damage whose content nobody knows: its beginning, up to the damage.
//
// All behind it has to go, although most of it may be intact. The lost chunks can have had a vote,
// the end of a log, or a batch that replaced others. So the node has its state of an earlier time,
// and must not vote until a leader has given it the rest again (engine/upkeep/rejoin.h).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "segments/manifest.h"
#include "segments/recovery.h"

namespace sluice::segments {

/// judge() finds no damage after these changes.
struct Salvage {
  std::vector<Epoch> dropped;  // these files leave the stream
  Epoch last;                  // the segment in which it ends; 0: nothing stays
  /// Chunks begin at these offsets of `last`, behind the end. Their first blocks become zeros:
  /// their durable marks would be held against the chunks that get their numbers.
  std::vector<std::uint64_t> cut_offsets;
  Manifest manifest;
};

[[nodiscard]] Salvage plan_salvage(const Options& options, const std::vector<SegmentScan>& scans,
                                   const Manifest& manifest);

}  // namespace sluice::segments
