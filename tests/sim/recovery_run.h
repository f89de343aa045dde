// `sluice recover --lost` in a simulated cluster.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/recovery/recovery.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/incident_cluster.h"

namespace sluice::sim {

struct RecoveryRun {
  std::optional<admin::Outcome<recovery::Recovery::Verdicts>> left;  // nothing: it was interrupted
  std::map<GroupId, NodeId> forced;
};

/// Runs the command in a process of its own, which ends after `changes_max` changes.
inline RecoveryRun run_recovery(IncidentCluster& cluster, const IncidentCluster::Nodes& nodes,
                                recovery::Recovery::Options options,
                                std::size_t changes_max = ~std::size_t{0}) {
  RecoveryRun run;
  options.on_forced = [&run](GroupId group, const recovery::Verdict& verdict) {
    run.forced[group] = verdict.node;
  };
  Process& process = cluster.add_command_process();
  process.spawn([&](SimIo& io) {
    client::Options client;
    for (const Node* node : nodes) client.nodes.push_back(node->config().listen);
    client.batch_bytes_max = cluster.config().batch_bytes_max;
    const auto link = admin::Cluster::open({.client = client, .io = &io}).value();
    recovery::Recovery steps(*link, std::move(options));
    const auto task = steps.run();
    while (!task.done() && steps.changes() < changes_max) link->turn();
    if (task.done()) run.left = task.result();
  });
  cluster.check(cluster.happens(300 * kSecond, [&] { return process.ended(); }),
                "the recovery does not end");
  return run;
}

}  // namespace sluice::sim
