// The file `users` of a backup: users, rights, limits and password verifiers
// (docs/operating/backup-secure.md).
// The file `mode` has the mark of the users at the last run. Users with a lower mark are stale: a
// removed one may be among them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/backup/plan.h"
#include "tools/backup/survey.h"
#include "wire/access_state.h"

namespace sluice::tools::backup {

/// Records the mode. Takes the users if `is_asked`, or if the directory has others than the
/// cluster. Call it just before the run of `time_ns` ends. Returns why the backup lacks the
/// newest users; empty: it has them, or needs none.
[[nodiscard]] std::string take_access(const std::string& directory, const Manifest& manifest,
                                      std::uint64_t time_ns, Endpoint& source, const Survey& survey,
                                      bool is_asked);

/// Verifies both files. It adds a sentence to `damage` for each damaged one, and one to `errors` if
/// a restore would refuse the users as stale.
void verify_access(const std::string& directory, const Manifest& manifest,
                   std::vector<std::string>& damage, std::vector<std::string>& errors);

enum class UsersWanted : std::uint8_t { kNewest, kStale, kNone };
/// Returns the users of the new cluster, if it gets any. Adds sentences for the user to `plan`.
[[nodiscard]] std::optional<access::State> plan_access(const std::string& directory,
                                                       const Manifest& manifest, UsersWanted wanted,
                                                       Plan& plan);

}  // namespace sluice::tools::backup
