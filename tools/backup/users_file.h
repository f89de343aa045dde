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

struct NoAdmin : Failure {
  NoAdmin() : Failure("only an admin of all groups gets them, with TLS") {}
};

/// Returns the users with their verifiers. Throws NoAdmin, and as Endpoint::run().
[[nodiscard]] access::Copy export_users(Endpoint& source);

/// Takes the mode and the users in each run of one command.
class AccessTaker {
 public:
  /// `needs_users`: a run fails without them, even if the directory has none yet.
  AccessTaker(Store& store, bool needs_users) : store_(store), needs_users_(needs_users) {}

  /// Records the mode, and takes the users if the directory has others than the cluster. Call it
  /// just before the run of `time_ns` ends. Returns why the backup lacks the newest users; empty:
  /// it has them, or needs none.
  [[nodiscard]] std::string take(const Manifest& manifest, std::uint64_t time_ns, Endpoint& source,
                                 const Survey& survey);

 private:
  Store& store_;
  const bool needs_users_;
  AccessMark refused_;  // Each refusal is a line of the audit log, so it asks once for these users.
};

/// Verifies both files. It adds a sentence to `damage` for each damaged one, and one to `errors` if
/// a restore would refuse the users as stale.
void verify_access(Store& store, const Manifest& manifest, std::vector<std::string>& damage,
                   std::vector<std::string>& errors);

enum class UsersWanted : std::uint8_t { kNewest, kStale, kNone };
/// Returns the users of the new cluster; nothing if the old one was open. Adds sentences for the
/// user to `plan`.
[[nodiscard]] std::optional<access::State> plan_access(Store& store, const Manifest& manifest,
                                                       UsersWanted wanted, Plan& plan);

}  // namespace sluice::tools::backup
