// Lets a second Redis load an RDB while the node writes it into a snapshot.
//
// That Redis reads from a named pipe, and gets a time of expiry in 1970 before each key. So it
// builds each value with the code of a real load, and frees it at once. It needs memory for the
// largest key. After a type that the node does not know, it keeps all further keys.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/child/rdb_input.h"
#include "tools/listeners/redis/child/redis_process.h"

namespace sluice::redis {

/// Redis has read the RDB, and cannot load it.
struct RefusedRdb : Error {
  using Error::Error;
};
/// The check says nothing about the RDB.
struct CheckFailed : Error {
  using Error::Error;
};

class LoadCheck {
 public:
  /// It uses the directory of a running RedisProcess, one check at a time. The references outlive
  /// it.
  LoadCheck(const RedisProcessOptions& options, const std::atomic<bool>& is_abandoned)
      : options_(options), is_abandoned_(is_abandoned) {}

  /// Reads all parts. Throws RefusedRdb or CheckFailed. The exceptions of `next` pass.
  void run(const RdbInput::Next& next);

 private:
  void start();
  void open_pipe();
  void flush();
  [[nodiscard]] bool has_loaded() const;
  /// Throws if Redis has ended, or makes no progress.
  void wait(int descriptor = -1);

  const RedisProcessOptions& options_;
  const std::atomic<bool>& is_abandoned_;
  std::string password_, unsent_;
  Fd directory_, pipe_;
  std::chrono::steady_clock::time_point moved_at_;
  std::atomic<bool> reads_ = false;
  std::mutex mutex_;  // guards the next two
  std::string complaint_, end_;
  std::optional<Process> process_;
};

}  // namespace sluice::redis
