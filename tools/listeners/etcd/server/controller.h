// The thread for the work that waits for other nodes. It repeats each step until it succeeds:
//
// 1. It takes the store's group, and starts the replica.
// 2. It waits until the replica has caught up. Then the node serves.
// 3. It announces the node's name and URLs.
//
// Afterwards it fetches the members on demand, watches the replica and the cluster's mode, and
// gives free memory back.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "engine/engine.h"
#include "engine/listener/listener_host.h"
#include "tools/listeners/etcd/server/backend.h"
#include "tools/listeners/etcd/server/worker.h"

namespace sluice::etcd::server {

class Controller {
 public:
  using Members = std::vector<client::Member>;
  /// The controller's thread calls these.
  struct Events {
    std::function<void(const Notice&)> on_notice;
    std::function<void()> on_caught_up;
    /// The node serves no more clients, and keeps running.
    std::function<void()> on_out_of_service;
    /// The node must stop.
    std::function<void(std::string)> on_failure;
  };

  /// The references must outlive it.
  Controller(Engine& engine, ListenerHost& host, Backend& backend, const Options& options,
             Events events);
  /// `options` is complete from here on.
  void start();
  void stop() {
    thread_ = {};
    maintenance_.stop();
  }

  /// Calls `done` on the controller's thread, with the last known members if no node answers.
  void fetch_members(std::move_only_function<void(const Members&)> done);
  [[nodiscard]] bool is_learner() const;
  /// Runs an operator's job on another thread. It may use the replica: stop() waits for it.
  void maintain(Worker::Job job) { maintenance_.add(std::move(job)); }
  [[nodiscard]] Engine& engine() const { return engine_; }
  [[nodiscard]] const ListenerHost& host() const { return host_; }

 private:
  void run(const std::stop_token& stop);
  /// Returns false if the node stops, or is out of service.
  [[nodiscard]] bool repeat(const std::stop_token& stop, const std::function<void()>& step);
  void catch_up(const std::stop_token& stop);
  /// Warns if the store has long revisions, unless this node asks for them.
  void review_revision() const;
  /// Returns true if the store has this node's name and URLs.
  [[nodiscard]] bool announce(const std::stop_token& stop);
  void refresh_members(const std::stop_token& stop);
  [[nodiscard]] bool is_in_service(const std::stop_token& stop);
  /// Warns once if the store keeps other limits than those of this node.
  void review_limits();
  void leave_service(const std::string& why);
  /// Ends early for fetch_members() if `for_requests`.
  void sleep(const std::stop_token& stop, std::chrono::milliseconds time, bool for_requests);

  Engine& engine_;
  ListenerHost& host_;
  Backend& backend_;
  const Options& options_;
  const Events events_;
  Future<Result<Reply>> announcement_;
  std::chrono::steady_clock::time_point warn_of_limits_at_{};  // zero: they agree

  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<std::move_only_function<void(const Members&)>> requests_;
  Members members_;
  Worker maintenance_{"etcd-upkeep"};
  std::jthread thread_;
};

}  // namespace sluice::etcd::server
