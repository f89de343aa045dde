// Decides if a command asks again for a status that no node has given.
//
// The client gives a node one second for its hello, so that a hung node does not hold up the
// answers of the others. Without any answer there is nothing to hold up, and the nodes may only be
// busy. A closed port is known at once, and is not waited for.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/usage.h"

namespace sluice::tools {

class Patience {
 public:
  /// Make it just before the first question.
  explicit Patience(std::uint32_t timeout_ms) : end_ms_(now_ms() + timeout_ms) {}

  /// Returns the time-out of the next question, given the outcome of the last. 0: ask no more.
  /// Pause before it: a question in the moment of a failed dial fails with that dial.
  [[nodiscard]] std::uint32_t next_timeout_ms(const std::vector<client::NodeStatus>& nodes) const {
    const bool all_unreachable = std::ranges::all_of(
        nodes, [](const client::NodeStatus& node) { return node.code == Errc::kUnreachable; });
    const bool may_be_busy = std::ranges::any_of(nodes, &client::NodeStatus::dial_timed_out);
    if (!all_unreachable || !may_be_busy) return 0;
    return static_cast<std::uint32_t>(end_ms_ - std::min(end_ms_, now_ms()));
  }

 private:
  static std::uint64_t now_ms() { return monotonic_ns() / 1'000'000; }

  const std::uint64_t end_ms_;
};

}  // namespace sluice::tools
