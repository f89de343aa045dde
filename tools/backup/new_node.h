// Makes the data directory of a node from a backup.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "engine/config.h"
#include "tools/backup/plan.h"
#include "tools/backup/shares.h"
#include "wire/access_state.h"

namespace sluice::tools::backup {

/// Of `config` it uses the directory, which must be unused, the names, the shards and the sizes.
/// Returns the digest of all logs, their names, shares and fsync policies, the settings and the
/// users (storage::RestoreMark). Throws Failure.
std::uint64_t restore_node(Store& store, const Manifest& manifest, const Plan& plan,
                           const Shares& shares, const Config& config,
                           const std::optional<access::State>& users);

}  // namespace sluice::tools::backup
