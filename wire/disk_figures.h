// The classes of work that share a disk (engine/storage/disk_scheduler.h), and their figures.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "wire/figures.h"

namespace sluice {

/// Frames contain the numbers, so never change them.
enum class DiskWork : std::uint8_t {
  kCommit = 0,
  kRead = 1,      // older entries, for clients and state machines
  kCatchUp = 2,   // older entries, for followers and their repairs
  kMove = 3,      // older entries, for a node to which a group moves
  kSnapshot = 4,  // snapshots and bases from other nodes
  kZeroFill = 5,  // of new segments
  kClean = 6,     // reads and writes of the cleaner
  kUnlink = 7,    // files that go back to the filesystem
  kScrub = 8,     // of segments and snapshots
  kCompact = 9,   // entries that a pass reads
};

inline constexpr auto kDiskWorkNames =
    std::to_array<std::string_view>({"commit", "read", "catch_up", "move", "snapshot", "zero_fill",
                                     "clean", "unlink", "scrub", "compaction"});

namespace disk_figure {
// Both are counters, by DiskWork.
inline constexpr Figure kBytes{40};
inline constexpr Figure kWaitNs{41};
}  // namespace disk_figure

}  // namespace sluice
