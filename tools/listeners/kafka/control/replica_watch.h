// Keeps the Replicas of this node up to date, on a thread of its own. Only a leader knows how far
// its followers are, and any node answers Metadata. So the thread asks all nodes for their status:
// often while one is behind, and else every 10 s.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/control/replicas.h"

namespace sluice::kafka {

class Controller;

class ReplicaWatch {
 public:
  /// `host` and `controller` must outlive it. `shards`: of this node.
  ReplicaWatch(const ListenerHost& host, const Controller& controller, std::uint32_t shards);

  /// Any thread may call it. It does not block.
  [[nodiscard]] std::shared_ptr<const Replicas> look();

 private:
  void run(const std::stop_token& stop);
  void check(const std::vector<NodeId>& connected, const std::stop_token& stop);
  void publish();

  const ListenerHost& host_;
  const Controller& controller_;
  std::mutex mutex_;
  std::shared_ptr<const Replicas> published_;

  // Of the thread.
  Replicas replicas_;
  std::map<NodeId, std::uint32_t> shards_;
  std::unique_ptr<Cluster> calls_;  // it stays, because each login is a line of the audit log
  std::string tls_dir_;             // of `calls_`
  std::vector<NodeId> last_connected_, last_reachable_;  // at the last check
  std::chrono::nanoseconds last_reset_{};
  std::jthread thread_;
};

}  // namespace sluice::kafka
