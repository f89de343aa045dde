// Answers the admin requests about topics, on threads of its own. A creation waits for
// the first election of its groups, so several requests run at a time.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/control/admin.h"
#include "tools/listeners/kafka/control/topic_requests.h"
#include "tools/listeners/kafka/dispatcher.h"

namespace sluice::kafka {

class TopicService {
 public:
  using Created = std::move_only_function<void(ErrorCode)>;

  /// `store` and `host` outlive the service.
  TopicService(Store& store, ListenerHost& host, NodeSettings settings);

  void add_routes(Dispatcher& dispatcher);
  /// As Controller::create_missing().
  void create_missing(std::string topic, Created done);

  /// Requests wait a few seconds for this call: the state may not be that of this cluster before.
  void open();
  /// Refuses the requests that wait, and ends the threads. No request may come meanwhile.
  void stop() { threads_.clear(); }

 private:
  /// A connection has one request at a time, so that bounds the queue.
  struct Job {
    bool only_checks = false;
    std::move_only_function<void(Admin&)> run;
    std::move_only_function<void(const Refusal&)> refuse;  // if `run` throws or cannot begin
    std::chrono::steady_clock::time_point expires{};
  };

  struct Wanted {
    std::vector<Created> callers;
    bool is_taken = false;  // by a job
  };

  template <class Request>
  void route(Dispatcher& dispatcher);
  void add(Job job);
  void work(const std::stop_token& stop);
  void create_wanted(Admin& admin);
  void end_wanted(const std::string& topic, ErrorCode error);

  Store& store_;
  ListenerHost& host_;
  const NodeSettings settings_;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Job> jobs_;
  bool is_open_ = false;
  std::map<std::string, Wanted> wanted_;  // by create_missing()
  std::size_t wanted_count_ = 0;
  std::size_t busy_ = 0;               // threads with a job
  std::vector<std::jthread> threads_;  // they start when they are needed
};

}  // namespace sluice::kafka
