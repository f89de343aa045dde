// The figures of a whole node. It waits for other threads, so it is no part of what the simulator
// runs.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "engine/shard/common/mailbox.h"
#include "wire/figures.h"

namespace sluice {

/// Asks running shards for their figures, from another thread, and adds them up.
/// Errors  kTimeout.
[[nodiscard]] Result<Figures> gather_figures(
    std::span<const std::shared_ptr<shard::Mailbox>> shards, std::uint32_t timeout_ms);

}  // namespace sluice
