// The offsets of consumer groups as their readers see them.
//
// A commit of a transaction is answered when it is decided, but its offsets enter StoredGroup only
// with its last marker. A reader that got the older offset would process the input twice.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

/// Returns a copy of a group with the offsets of decided commits, or nothing if it has none.
[[nodiscard]] std::optional<StoredGroup> with_decided_offsets(const State& state,
                                                              const std::string& name);

/// Calls `visit` for each group, in the order of the names, with the offsets of decided commits.
void for_each_answered_group(
    const State& state, const std::function<void(const std::string&, const StoredGroup&)>& visit);

}  // namespace sluice::kafka
