// The marks of a disk for placed groups. They count all files, also those of other programs.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "engine/placement/standing.h"

namespace sluice::placement {

/// No move fills a disk beyond this mark.
inline constexpr std::uint64_t kTargetPercentMax = 80;
/// Groups leave a disk from this mark on. The gap between the two keeps them from returning.
inline constexpr std::uint64_t kFullPercent = 90;

[[nodiscard]] bool is_nearly_full(const Node& node);

/// Returns the nodes that new groups avoid, the fullest first. There are none if no node has room:
/// otherwise all new groups would gather on three nodes that are hardly emptier.
[[nodiscard]] std::vector<NodeId> nodes_to_avoid(std::span<const Node> nodes);

}  // namespace sluice::placement
