// Answers the admin requests about the cluster, one at a time, on a thread of its own.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "tools/listeners/kafka/control/cluster_requests.h"
#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/control/replica_watch.h"

namespace sluice::kafka {

class ClusterService {
 public:
  /// The references must outlive it.
  ClusterService(Controller& controller, const ListenerHost& host, ReplicaWatch& replicas,
                 NodeId node, std::string data_dir);

  void add_routes(Dispatcher& dispatcher);

 private:
  struct Job {
    std::move_only_function<void(const std::stop_token&)> run;
    std::move_only_function<void(const Refusal&)> refuse;  // if `run` throws or cannot begin
  };

  template <class Request>
  void route(Dispatcher& dispatcher, std::uint32_t timeout_ms = 5000);
  void add(Job job);
  void work(const std::stop_token& stop);
  /// Returns a view with every change that was answered before.
  [[nodiscard]] std::shared_ptr<const View> fresh_view(const std::stop_token& stop);

  Controller& controller_;
  const ListenerHost& host_;
  ReplicaWatch& replicas_;
  const NodeId node_;
  const std::string data_dir_;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Job> jobs_;
  std::jthread thread_;  // it starts with the first job
};

}  // namespace sluice::kafka
