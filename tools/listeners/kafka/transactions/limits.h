// How near the state is to the limits of transactions and partitions, for `health` and the metrics.
#pragma once

#include <string>

namespace sluice::kafka {

class State;

struct LimitFill {
  /// `health` warns from this fill on.
  static constexpr double kNear = 0.8;

  double fill = 0;     // from 1 on, requests are refused
  std::string text{};  // who uses the limit, and the way out
};

/// Returns the fullest limit of aborted ranges.
[[nodiscard]] LimitFill fill_of_ranges(const State& state);
/// Returns the fullest of all these limits.
[[nodiscard]] LimitFill nearest_limit(const State& state);

}  // namespace sluice::kafka
