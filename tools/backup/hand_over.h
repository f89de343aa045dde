// Ends the claim of `sluice copy` on its target, so that applications can append there.
#pragma once

#include "tools/backup/log_at.h"

namespace sluice::tools::backup {

/// Returns false if the log has never been claimed. Throws as Endpoint::run() does, and Failure if
/// a running copy leaves no gap for the note.
Task<bool> hand_over(LogAt log);

}  // namespace sluice::tools::backup
