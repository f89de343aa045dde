#include "engine/upkeep/hold_limit.h"

#include <algorithm>
#include <optional>

#include "engine/io/space_io.h"

namespace sluice::upkeep {

void HoldLimit::tick() {
  if (!context_.groups.has_holds()) return;
  const std::uint64_t written_bytes = context_.commit.counters().bytes_written;
  const bool has_grown =
      written_bytes - written_bytes_ >= context_.commit.log().options().segment_bytes / 2;
  if (!has_grown && context_.io.now_ns() < next_ns_) return;
  next_ns_ = context_.io.now_ns() + kSecondNs;
  written_bytes_ = written_bytes;
  context_.groups.review_holds(bytes_max());
}

/// Each shard keeps fewer bytes than are still free. So all of them together leave some space, and
/// need not know of each other.
std::uint64_t HoldLimit::bytes_max() const {
  constexpr std::uint64_t kSparedSegments = 4;
  constexpr std::uint64_t kAssumedFreeBytes = std::uint64_t{4} << 30;
  if (context_.commit.full()) return 0;
  auto* const space = dynamic_cast<io::SpaceIo*>(&context_.io);
  const std::uint64_t free_bytes =
      (space != nullptr ? space->free_bytes(context_.directory.c_str()) : std::nullopt)
          .value_or(kAssumedFreeBytes);
  return free_bytes -
         std::min(free_bytes, kSparedSegments * context_.commit.log().options().segment_bytes);
}

}  // namespace sluice::upkeep
