// What the options of a topic say about the times of its records.
#pragma once

#include <cstdint>
#include <limits>

namespace sluice::kafka {

struct TimeRules {
  static constexpr std::int64_t kNoLimit = std::numeric_limits<std::int64_t>::max();

  /// Records get the leader's time. The limits do not count then.
  bool log_append_time = false;
  /// The time of a record may be so much before, or after, the leader's clock. Neither is negative.
  std::int64_t before_max_ms = kNoLimit;
  std::int64_t after_max_ms = kNoLimit;

  bool operator==(const TimeRules&) const = default;
};

}  // namespace sluice::kafka
