// What may happen to a node with damaged entries, and what it promises then
// (engine/upkeep/README.md, "Damage").
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "tests/model/node.h"

namespace sluice::raft::model {

struct DamageEvent {
  Action action;
  Index index;
};

/// The events of damage that are possible now for `self`, which is one of `nodes`.
[[nodiscard]] std::vector<DamageEvent> damage_events(const Node& self,
                                                     std::span<const Node* const> nodes);

/// The rule that a step from `before` to `now` breaks, or nullptr. The rule for a leader's commits
/// needs the other disks, so Search::majority_holds() has it.
[[nodiscard]] const char* broken_damage_rule(const Node& before, const Node& now,
                                             std::span<const Message> sent);

}  // namespace sluice::raft::model
