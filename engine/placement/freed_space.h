// The space of a dropped copy becomes free only when its segments are cleaned. Until then, a nearly
// full disk must not give up further groups for the same bytes.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "engine/placement/move.h"
#include "engine/placement/standing.h"

namespace sluice::placement {

/// Each round calls see() for all reports, then update(), and then note() for its orders.
class FreedSpace {
 public:
  /// Space that is not free so long after the last copy has left may never be.
  static constexpr std::uint64_t kWaitNs = 300'000'000'000;

  void see(const GroupReport& report, std::uint64_t now_ns);
  void update(std::span<const Node> nodes, std::uint64_t now_ns);
  void note(const Move& move, std::span<const Node> nodes);

  /// Returns the bytes that have left the node, and that its disk still shows as used.
  [[nodiscard]] std::uint64_t awaited_bytes(NodeId node) const;

 private:
  struct Disk {
    std::uint64_t awaited_bytes = 0;
    std::uint64_t free_bytes = 0;  // at the round before
    std::uint64_t left_ns = 0;
  };
  using Copies = std::set<std::pair<GroupId, NodeId>>;

  std::map<NodeId, Disk> disks_;
  Copies leaving_, still_leaving_;  // as of the round before, and of this one
};

}  // namespace sluice::placement
