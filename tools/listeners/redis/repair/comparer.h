// The primary's side of the comparisons (log/comparison.h). A thread forks Redis, and appends the
// digest of its RDB. A round comes only after a write, or if a follower asks. It comes at once
// for a rebuilt follower, which is not ready before.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "engine/replica/replica.h"
#include "tools/listeners/redis/machine.h"

namespace sluice::redis {

class Comparer {
 public:
  /// The references outlive the Comparer.
  struct Context {
    AnyReplica& replica;
    const Machine& machine;
    Alarms& alarms;
    std::shared_ptr<const RedisProcess> server;
    std::uint64_t takeover_id;
    std::chrono::milliseconds pause_min;
    std::function<bool()> has_followers;
  };

  explicit Comparer(Context context);
  /// Precondition: Redis has ended.
  ~Comparer() = default;

 private:
  using Duration = std::chrono::steady_clock::duration;

  void run(const std::stop_token& stop);
  /// Returns the pause that the size of the data asks for. Throws Error.
  Duration run_round(const std::stop_token& stop);
  Index append(Note note, const std::stop_token& stop);
  /// Returns false if the thread must end.
  bool sleep(Duration time, const std::stop_token& stop);

  const Context context_;
  std::uint64_t compared_offset_ = 0;
  Index compared_round_{};
  std::mutex mutex_;
  std::condition_variable_any wakes_;
  std::jthread thread_;
};

}  // namespace sluice::redis
