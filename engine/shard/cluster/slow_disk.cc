#include "engine/shard/cluster/slow_disk.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace sluice::shard {

void SlowDisk::look(const storage::CommitCounters& counters, std::span<const NodeId> voters) {
  const storage::CommitCounters before = std::exchange(seen_, counters);
  const std::uint64_t writes = counters.chunks_written - before.chunks_written;
  write_us_ = 0;
  if (writes == 0) return;
  write_us_ = static_cast<std::uint32_t>(
      std::clamp<std::uint64_t>((counters.write_ns - before.write_ns) / writes / 1'000, 1,
                                std::numeric_limits<std::uint32_t>::max()));
  const auto faster =
      std::ranges::count_if(voters, [this](NodeId node) { return is_outrun_by(node); });
  const bool looks_slow = faster > std::ssize(voters) / 2;
  contrary_looks_ = looks_slow == slow_ ? 0 : contrary_looks_ + 1;
  if (contrary_looks_ < (slow_ ? kLooksToWell : kLooksToSlow)) return;
  slow_ = looks_slow;
  contrary_looks_ = 0;
}

bool SlowDisk::is_outrun_by(NodeId peer) const {
  const auto other = others_us_.find(peer);
  if (other == others_us_.end() || other->second == 0) return false;
  const std::uint64_t limit_us = std::max(kSlowUs, kTimes * other->second);
  return write_us_ >= (slow_ ? limit_us / 2 : limit_us);
}

}  // namespace sluice::shard
