// Joins the small parts of an archive, of which each run leaves one. The records of each log then
// lie together, and the runs in between count as one.
#pragma once

#include <cstdint>
#include <functional>

#include "tools/backup/store.h"

namespace sluice::tools::backup {

/// Joins only runs that have ended within one period, and only when that is over. So each byte is
/// written once more, and an expiry finds the end of a run in each period.
/// Precondition: as for expire(). Throws Failure.
void join_small_parts(StoreWriter& store, std::uint64_t period_ns,
                      const std::function<void()>& check);

}  // namespace sluice::tools::backup
