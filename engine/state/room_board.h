// What the shards of a node tell each other of the room for their next snapshots (room_keeper.h).
#pragma once

#include <atomic>
#include <cstdint>

namespace sluice::state {

/// Any thread may use it.
struct RoomBoard {
  std::atomic<std::uint32_t> shards_elsewhere{0};  // on other filesystems than the snapshots
  // These are sums over the shards.
  std::atomic<std::uint64_t> logs{0};
  std::atomic<std::uint64_t> owed_bytes{0};
  std::atomic<std::uint64_t> coming_bytes{0};  // trims and the cleaner are about to free them
};

}  // namespace sluice::state
