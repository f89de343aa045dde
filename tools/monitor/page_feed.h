// The data of the status page. A thread asks the nodes once a second while somebody looks, so that
// neither a slow node nor many viewers delay the probes.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <stop_token>
#include <thread>

#include "tools/client/loop.h"
#include "tools/monitor/http_server.h"

namespace sluice::tools {

/// Throws Failure if few descriptors are free. The node needs its last ones itself, and an Io
/// without one for its waker ends the process.
void require_descriptors();

class PageFeed {
 public:
  explicit PageFeed(ClusterOptions cluster);

  /// The newest overview, or status 503 with the reason. Does not wait.
  [[nodiscard]] HttpAnswer newest();

 private:
  void run(const std::stop_token& stop);
  /// Waits for the next round. Returns false if nobody looks any more.
  bool publish(HttpAnswer answer, const std::stop_token& stop);

  const ClusterOptions cluster_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::uint32_t rounds_wanted_ = 0;
  HttpAnswer newest_;
  std::jthread thread_;
};

}  // namespace sluice::tools
