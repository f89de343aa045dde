// The data of the status page. A thread asks the nodes once a second while somebody looks, so that
// neither a slow node nor many viewers delay the probes.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include "tools/client/link.h"
#include "tools/monitor/http_server.h"

namespace sluice::tools {

/// Throws Failure if few descriptors are free. The node needs its last ones itself, and an Io
/// without one for its waker ends the process.
void require_descriptors();

class ClusterWatch;

class PageFeed {
 public:
  explicit PageFeed(ClusterOptions cluster);

  /// The newest overview, or status 503 with the reason. Does not wait.
  [[nodiscard]] HttpAnswer newest();
  /// The same for the table of groups (group_rows.h). The overview has it as "group_rows" if it is
  /// short. A long one costs the nodes time, so they are asked only while somebody calls this.
  [[nodiscard]] HttpAnswer newest_groups();

 private:
  using Clock = std::chrono::steady_clock;

  /// Returns the overview, and renews the table of groups if that is due.
  [[nodiscard]] HttpAnswer look(ClusterWatch& watch);
  void run(const std::stop_token& stop);
  /// Waits for the next round. Returns false if nobody looks any more.
  bool publish(HttpAnswer answer, const std::stop_token& stop);

  const ClusterOptions cluster_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::uint32_t rounds_wanted_ = 0;
  HttpAnswer newest_;
  std::string group_rows_;  // empty: none yet
  Clock::time_point groups_wanted_until_;
  Clock::time_point groups_due_;  // only for the thread
  std::jthread thread_;
};

}  // namespace sluice::tools
