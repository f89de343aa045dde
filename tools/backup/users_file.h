// The file `users` of a backup: users, rights, limits and password verifiers (SECURE.md).
//
// The file `mode` has the mark of the users at the last run. Users with a lower mark are stale: a
// removed one may be among them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/backup/plan.h"
#include "tools/backup/remote.h"
#include "wire/access_state.h"

namespace sluice::tools::backup {

/// Records the mode. Takes the users if `is_asked`, or if the directory has others than the
/// cluster. Call it when a run has ended, and still has the lock. Returns why the backup lacks the
/// newest users; empty: it has them, or needs none.
[[nodiscard]] std::string take_access(const std::string& directory, const Manifest& manifest,
                                      Remote& source, bool is_asked);

enum class UsersWanted : std::uint8_t { kNewest, kStale, kNone };
/// Returns the users of the new cluster, if it gets any. Adds sentences for the user to `plan`.
[[nodiscard]] std::optional<access::State> plan_access(const std::string& directory,
                                                       const Manifest& manifest, UsersWanted wanted,
                                                       Plan& plan);

}  // namespace sluice::tools::backup
