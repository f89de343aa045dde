// The users of a cluster in a backup, in the cluster that is restored from it, and in a standby.
#pragma once

#include <cstdint>

#include "wire/access_mark.h"

namespace sluice::access {

/// This kind of AccessChange changes nothing. It asks for the users with their verifiers. The
/// answer is an AccessCopy, which client::AccessOutcome::message passes on. It is no part of the
/// public API.
inline constexpr AccessChangeKind kExportUsers{8};
/// This kind takes the users of another cluster (engine/access/import.h). It is no part of the
/// public API either: client::AccessOptions::user has the exported AccessCopy.
inline constexpr AccessChangeKind kImportUsers{10};

/// No leader makes so many attempts.
inline constexpr std::uint32_t kRestoredAttempt = 0xFFFF'FFFF;

/// Returns the mark with which restored users begin. Its term is not 0, because the mark does not
/// imply these users. The revision stays, because users name the one that added them.
[[nodiscard]] constexpr AccessMark restored_mark(const AccessMark& old) {
  return {old.revision, 1, kRestoredAttempt, old.origin, AccessMode::kSecure};
}
[[nodiscard]] constexpr bool is_restored(const AccessMark& mark) {
  return mark.attempt == kRestoredAttempt;
}

}  // namespace sluice::access
