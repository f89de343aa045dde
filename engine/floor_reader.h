// Reads the offsets of consumers for the shards (upkeep/consumer_floors.h), as a client of its own
// cluster. Its thread starts when a shard first asks, and connects only while shards go on asking.
#pragma once

#include <sched.h>

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "engine/client/client.h"
#include "engine/upkeep/consumer_floors.h"

namespace sluice {

class FloorReader {
 public:
  /// `options` returns the way to the cluster. It runs on the reader's thread.
  FloorReader(std::shared_ptr<upkeep::ConsumerFloors> floors,
              std::function<client::Options()> options);
  /// Waits for the thread, for a few seconds at most.
  ~FloorReader();

 private:
  void wake();
  void run();
  /// Reads until no shard asks any more, or until a read fails.
  void follow();
  /// Returns false if the reader has to stop.
  [[nodiscard]] bool pause();

  const std::shared_ptr<upkeep::ConsumerFloors> floors_;
  const std::function<client::Options()> options_;
  cpu_set_t cores_{};  // of the process: the thread must not inherit the core of a shard
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_wanted_ = false, stops_ = false;
  std::thread thread_;
};

}  // namespace sluice
