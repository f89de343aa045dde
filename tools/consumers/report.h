// Consumers with their lag, as tables and as JSON.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "tools/cli/json_fwd.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Of all logs of a consumer.
struct ConsumerTotals {
  std::uint64_t lag_entries = 0;   // the sum
  double lag_seconds = 0;          // the largest
  std::uint64_t logs_failing = 0;  // trimmed or lost
  bool is_complete = true;         // false: a log is unavailable
  std::string_view state;          // "active", "idle", or the worst state of a log
};
[[nodiscard]] ConsumerTotals totals_of(const ConsumerInfo& consumer);

/// Returns the name as one line of valid UTF-8.
[[nodiscard]] std::string shown_name(std::string_view name);

[[nodiscard]] std::string consumers_text(std::span<const ConsumerInfo> consumers);
[[nodiscard]] std::string consumer_text(const ConsumerInfo& consumer);
[[nodiscard]] Json consumer_json(const ConsumerInfo& consumer, bool with_logs);

}  // namespace sluice::tools
