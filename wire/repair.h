// The frame of the feature `repair`.
#pragma once

#include <cstddef>

#include "wire/frame.h"
#include "wire/repair_generated.h"

namespace sluice::wire {

static_assert(sizeof(RepairItem) == 24);

/// Items in one question.
inline constexpr std::size_t kRepairItemsMax = 1024;

/// envelope_as() finds this by the type of the table.
[[nodiscard]] inline bool vectors_aligned(const PeerRepair& table) {
  return is_aligned(table.items());
}

}  // namespace sluice::wire
