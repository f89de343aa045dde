// Answers the admin requests about topics, one after the other, on a thread of its own.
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
#include "tools/kafka/control/admin.h"
#include "tools/kafka/control/topic_requests.h"
#include "tools/kafka/dispatcher.h"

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
  /// Refuses the requests that wait, and ends the thread.
  void stop() { thread_ = {}; }

 private:
  /// A connection has one request at a time, so that bounds the queue.
  struct Job {
    bool only_checks = false;
    std::move_only_function<void(Admin&)> run;
    std::move_only_function<void(const Refusal&)> refuse;  // if `run` throws or cannot begin
    std::chrono::steady_clock::time_point expires{};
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
  std::map<std::string, std::vector<Created>> wanted_;  // by create_missing()
  std::size_t wanted_count_ = 0;
  std::jthread thread_;
};

}  // namespace sluice::kafka
