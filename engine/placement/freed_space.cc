#include "engine/placement/freed_space.h"

#include <algorithm>

#include "engine/placement/full_nodes.h"

namespace sluice::placement {

void FreedSpace::see(const GroupReport& report, std::uint64_t now_ns) {
  if (!report.is_heard()) return;
  for (auto copy = leaving_.lower_bound({report.group, kNoNode});
       copy != leaving_.end() && copy->first == report.group; ++copy) {
    const NodeId node = copy->second;
    if (std::ranges::count(report.voters, node) == 0) {
      disks_[node].awaited_bytes += report.size_bytes;
      disks_[node].left_ns = now_ns;
    } else if (std::ranges::count(report.wish, node) == 0) {
      still_leaving_.insert(*copy);
    }
  }
}

void FreedSpace::update(std::span<const Node> nodes, std::uint64_t now_ns) {
  leaving_ = std::exchange(still_leaving_, {});
  auto before = std::exchange(disks_, {});
  for (const Node& node : nodes) {
    Disk& disk = disks_[node.id] = before[node.id];
    const std::uint64_t freed = node.free_bytes - std::min(node.free_bytes, disk.free_bytes);
    disk.awaited_bytes -= std::min(disk.awaited_bytes, freed);
    disk.free_bytes = node.free_bytes;
    if (now_ns >= disk.left_ns + kWaitNs) disk.awaited_bytes = 0;
  }
}

void FreedSpace::note(const Move& move, std::span<const Node> nodes) {
  for (const Node& node : nodes) {
    if (is_nearly_full(node) && std::ranges::count(move.former, node.id) != 0 &&
        std::ranges::count(move.voters, node.id) == 0)
      leaving_.emplace(move.group, node.id);
  }
}

std::uint64_t FreedSpace::awaited_bytes(NodeId node) const {
  const auto disk = disks_.find(node);
  return disk != disks_.end() ? disk->second.awaited_bytes : 0;
}

}  // namespace sluice::placement
