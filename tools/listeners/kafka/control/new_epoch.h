// Begins a leader epoch after a restore or a recovery, so that consumers notice shorter logs
// (state/leader_epochs.h). The functions throw Refusal.
#pragma once

#include <cstdint>
#include <map>

#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

using LogEnds = std::map<GroupId, std::int64_t>;

/// Call it before `cluster` adopts `state`. Several nodes may do so at the same time.
void begin_restored_epoch(Store& store, Cluster& cluster, const State& state, const LogEnds& ends);

/// For a cluster that serves meanwhile. `ends`: of the logs that have lost records, at their cuts.
void begin_recovered_epoch(Store& store, const LogEnds& ends);

/// For a cluster without a running listener. Any log may have lost its end.
void begin_recovered_epoch(Store& store, Cluster& cluster);

}  // namespace sluice::kafka
