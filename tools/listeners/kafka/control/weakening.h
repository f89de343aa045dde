// Allows an announced weaker fsync policy when no transaction needs `always` any more
// (engine/serving/weakening.h). The coordinator does this, and `sluice config` does it too, because
// no listener may run.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/listeners/kafka/control/cluster.h"

namespace sluice::kafka {

class WeakeningWatch {
 public:
  /// Call it about once a second. Returns the sorted, printable ids of the transactions for which
  /// the change waits. Throws Refusal.
  std::vector<std::string> step(Cluster& cluster, Store& store, GroupId state_group);

 private:
  std::uint64_t revision_ = 0;  // of a catalogue with the announcement
  std::optional<Term> term_;    // of a coordinator that has known it since `informed_at_`
  std::chrono::steady_clock::time_point informed_at_;
};

/// Returns false if the announcement may have had a break since the catalogue's `revision`.
bool allow_weakening(Cluster& cluster, std::uint64_t revision);

}  // namespace sluice::kafka
