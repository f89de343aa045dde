// How a standby takes the users of the cluster that `sluice copy` copies into it. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "wire/access_state.h"

namespace sluice::access {

/// Returns `now` with the users, principals and removals of `source`, and without those that an
/// earlier import brought and `source` no longer has. The cluster's own users and principals stay,
/// unless `source` has one of that name. Its own admins and the user `asker` stay in any case, so
/// nobody is locked out. The caller checks the invariants of changes.h.
[[nodiscard]] State with_imported(const State& now, const State& source, std::string_view asker,
                                  std::uint64_t now_s);

/// True if the import would give clients without a login a right that the cluster's own admins have
/// withheld.
[[nodiscard]] bool import_opens(const State& now, const State& source);

/// Returns a user or principal that came from another source, and that this import would remove or
/// replace. Empty: there is none.
[[nodiscard]] std::string_view of_other_source(const State& now, const State& source,
                                               std::string_view asker);

/// Call it for a user that an admin adds: it is the cluster's own, whoever had the name before.
void note_own(State& state, const User& user);

}  // namespace sluice::access
