// The part of `sluice config` that makes the fsync policy weaker.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/stop_signal.h"
#include "tools/client/cluster_settings.h"
#include "tools/commands/kafka/open_transactions.h"

namespace sluice::tools {

/// Does nothing unless the change may end `always` on a node. Else it announces that by a trial, so
/// that listeners begin no transaction that needs `always`, and waits for the open ones. Make the
/// change right afterwards: it ends the trial. Throws if transactions stay open for
/// ClusterOptions::patience_ms, and then ends the trial itself.
[[nodiscard]] OpenTransactions prepare_weakening(const ClusterOptions& cluster,
                                                 const SettingsChange& change,
                                                 const client::MembersOutcome& known,
                                                 const AllNodes& all, const StopSignal& stop);

/// Returns lines about what has stopped working, and what stays `always`. Empty: the change does
/// not concern the policy, or all nodes have `always`.
[[nodiscard]] std::vector<std::string> weakening_notes(const SettingsChange& change,
                                                       const SettingsOutcome& outcome,
                                                       const OpenTransactions& transactions);

}  // namespace sluice::tools
