// The part of `sluice config` that may make the fsync policy weaker.
#pragma once

#include "tools/client/members.h"

namespace sluice::tools {

[[nodiscard]] bool may_weaken(const SettingsChange& change);

/// Repeats the change while the nodes wait for Kafka's transactions, and names those. Then it
/// prints what has stopped working, and what stays `always`. It gives up after
/// ClusterOptions::patience_ms, and lets new transactions in again.
[[nodiscard]] SettingsOutcome weaken(Link& link, SettingsChange change,
                                     const client::MembersOutcome& known, const AllNodes& all);

}  // namespace sluice::tools
