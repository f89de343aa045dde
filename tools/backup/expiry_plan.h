// What an expiry keeps of the runs up to the oldest one that stays.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "tools/backup/plan.h"

namespace sluice::tools::backup {

struct ExpiryPlan {
  std::map<GroupId, LogPlan> logs;  // other groups were deleted
  /// The positions of the only parts that can have something to drop, with true if they surely do.
  /// Nothing: each part can.
  std::optional<std::map<std::size_t, bool>> parts{};
};

/// Plans a restore to the end of the run whose last part is at `position`. Throws Failure.
[[nodiscard]] Plan plan_up_to(Store& store, Manifest manifest, std::size_t position,
                              const Goal& goal = {});

/// An archive can have years of history. So this reads its index, and only the parts of the logs
/// with snapshots or bases. Its plan has a bounded work, and leaves the rest to later ones.
/// `part_bytes` is the size of a full part. Throws Failure.
[[nodiscard]] ExpiryPlan plan_by_index(Store& store, const Manifest& manifest, std::size_t position,
                                       std::uint64_t part_bytes);

}  // namespace sluice::tools::backup
