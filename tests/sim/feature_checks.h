// A feature above the floor is active only when no member can go back (shard/cluster/upgrade.h).
#pragma once

#include <set>
#include <span>
#include <string>

#include "engine/simulator/node.h"

namespace sluice::sim {

class FeatureChecks {
 public:
  /// After each step of a shard. Returns what is violated; empty if nothing is.
  [[nodiscard]] std::string on_step(Node& node, const shard::Shard& shard,
                                    std::span<Node* const> all);

 private:
  std::set<NodeId> raised_;
  bool active_ = false;  // on any node
};

}  // namespace sluice::sim
