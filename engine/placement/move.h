// An order of the planner, with its reason.
#pragma once

#include <cstdint>
#include <vector>

#include "wire/placement.h"

namespace sluice::placement {

/// The most urgent one comes first.
enum class Reason : std::uint8_t {
  kLost,     // a node was removed, or is dead
  kDrained,  // a node takes no placed groups
  kFailed,   // the target of an earlier move is down or full
  kFull,
  kZones,
  kBytes,
  kCount,
  kSpread
};

struct Move : MoveOrder {
  Reason reason{};
  std::vector<NodeId> former{};  // the wish that it replaces; only Planner sets it
  bool is_repeated = false;      // Planner has given the same order before, without effect
};

/// Returns the reason as a clause: "a node is drained".
[[nodiscard]] const char* text_of(Reason reason);

}  // namespace sluice::placement
