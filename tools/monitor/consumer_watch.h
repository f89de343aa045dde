// The consumers for the metrics and the status page. A thread measures their lag while somebody
// asks, so that a slow log delays no scrape.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "tools/cli/json_fwd.h"
#include "tools/client/link.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

struct ConsumerReading {
  static constexpr std::size_t kShownMax = 20;

  std::size_t count = 0;
  std::vector<ConsumerInfo> worst{};  // those that fail or lag most
  std::string problem{};              // why an offsets group or a log could not be read
};

[[nodiscard]] std::string consumer_metrics(const ConsumerReading& reading);
[[nodiscard]] Json consumers_json(const ConsumerReading& reading);

class ConsumerWatch {
 public:
  explicit ConsumerWatch(ClusterOptions cluster);

  /// Returns the newest reading of these offsets groups. Does not wait: the first one is empty.
  [[nodiscard]] ConsumerReading newest(std::vector<GroupId> offsets_groups);

 private:
  using Clock = std::chrono::steady_clock;

  void run(const std::stop_token& stop);
  /// Waits for the next round. Returns false if nobody asks for these groups any more.
  bool publish(ConsumerReading reading, const std::vector<GroupId>& groups, Clock::time_point began,
               const std::stop_token& stop);

  const ClusterOptions cluster_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<GroupId> groups_;
  Clock::time_point wanted_until_;
  ConsumerReading newest_;
  std::jthread thread_;
};

}  // namespace sluice::tools
