// A restored log can be older than the state, and have records that the state knows as deleted or
// compacted. The state has then forgotten their aborted ranges, and may have a later start offset.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

/// Makes such records readable, and returns a sentence for each partition that has any. It reads
/// them to find their markers. It blocks, and throws Refusal.
/// Precondition: `state` is of another cluster, and its transactions are not fitted to `logs` yet.
[[nodiscard]] std::vector<std::string> revive_records(Store& store, Cluster& cluster,
                                                      const State& state,
                                                      const std::map<GroupId, FoundLog>& logs);

}  // namespace sluice::kafka
