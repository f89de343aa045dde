// The port of `sluice serve --metrics`: /metrics, /livez, /readyz and the status page.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/engine.h"
#include "tools/monitor/consumer_watch.h"
#include "tools/monitor/http_server.h"
#include "tools/monitor/listener_source.h"
#include "tools/monitor/page_feed.h"
#include "tools/monitor/readiness.h"

namespace sluice::tools {

class NodeMonitor {
 public:
  /// Answers from now on, while the node still joins or opens its log. Throws as HttpServer does.
  /// It shows the consumers in `offsets_groups` and in the default one.
  NodeMonitor(const std::string& address, const Config& config,
              std::vector<GroupId> offsets_groups);

  /// The node waits for an answer of its cluster, or has one.
  void set_joining(bool joins) { joins_ = joins; }
  /// The node runs. It outlives the monitor.
  void watch(Engine& engine);
  [[nodiscard]] ListenerSource& kafka() { return kafka_; }
  /// For etcd's API or Redis.
  [[nodiscard]] ListenerSource& service() { return service_; }
  [[nodiscard]] ListenerSource& archive() { return archive_; }

 private:
  [[nodiscard]] HttpAnswer answer(std::string_view path);
  [[nodiscard]] HttpAnswer metrics();
  [[nodiscard]] HttpAnswer overview();
  [[nodiscard]] ConsumerReading consumers();
  [[nodiscard]] Readiness::Verdict look();
  [[nodiscard]] std::string_view start_step() const {
    return joins_ ? "joins its cluster" : "opens its log";
  }

  const Config config_;
  const std::vector<GroupId> offsets_groups_;
  std::optional<PageFeed> feed_;            // made before engine_ is set
  std::optional<ConsumerWatch> consumers_;  // likewise
  std::atomic<Engine*> engine_ = nullptr;
  std::atomic<bool> joins_ = false;
  Readiness readiness_;
  Result<Figures> figures_ = fail(Errc::kShuttingDown);
  std::uint64_t fresh_until_ns_ = 0;
  ListenerSource kafka_;
  ListenerSource service_;
  ListenerSource archive_;
  HttpServer server_;  // its thread uses all of the above
};

}  // namespace sluice::tools
