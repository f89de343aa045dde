// Finds the ways by which a user keeps a right after `sluice user revoke`.
#pragma once

#include <string>

#include "engine/client/client.h"
#include "tools/client/link.h"

namespace sluice::tools {

/// Returns why the user of `revoke` can still do what it names, and the way out. Empty: it cannot.
/// `now` is the answer to `revoke`. The nodes themselves refuse a revocation that `admin` or a
/// shorter prefix would undo.
[[nodiscard]] std::string why_right_stays(Link& link, const client::AccessOptions& revoke,
                                          const client::AccessOutcome& now);

}  // namespace sluice::tools
