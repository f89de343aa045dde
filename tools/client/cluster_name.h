// The name of the cluster, for a command that changes logs and was not told it.
#pragma once

#include "tools/client/link.h"

namespace sluice::tools {

/// Fills ClusterOptions::cluster_id if it is empty: asks all nodes at --cluster, and says the name
/// in a line on standard error. From then on the command accepts no other cluster, whatever answers
/// at these addresses. Throws Failure if no node answers within the time-out, or if they belong to
/// two clusters: the command would change one of them by chance.
void name_cluster(Link& link, ClusterOptions& options);
/// The same for a command whose work runs on other clients.
void name_cluster(ClusterOptions& options);

/// The same for a command that reports an outcome for each line, also without nodes. It asks once.
/// If no node answers, the name stays empty, and the command's client learns it later.
void try_to_name_cluster(Link& link, ClusterOptions& options);

/// Fills an empty ClusterOptions::cluster_id as soon as `client` knows the name, and says it.
void take_cluster_name(ClusterOptions& options, const client::Client& client);

}  // namespace sluice::tools
