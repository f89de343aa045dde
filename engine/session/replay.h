// Session::replay(): reads the entries behind a checkpoint, and proves that the log still has the
// checkpoint's record.
#pragma once

#include <cstdint>

#include "engine/session/done.h"

namespace sluice::session {

/// The wait ends early when `is_closing` becomes true.
Task<Outcome<Batch>> replay(Cluster& cluster, GroupId group, client::Checkpoint after,
                            std::uint32_t wait_ms, const bool& is_closing);

}  // namespace sluice::session
