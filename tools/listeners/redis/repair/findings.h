// The Roster of one Machine, and the thread that digests the RDB of a follower.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/log/roster.h"
#include "tools/listeners/redis/repair/alarms.h"

namespace sluice::redis {

class Findings {
 public:
  /// `on_change` runs on any thread. The reference outlives it.
  Findings(NodeId own, Alarms& alarms, std::function<void()> on_change)
      : own_(own), alarms_(alarms), on_change_(std::move(on_change)), roster_(own) {}
  /// Precondition: Redis has ended.
  ~Findings() = default;

  /// Any thread.
  [[nodiscard]] Roster roster() const;
  void change(const std::function<void(Roster&)>& how);

  // The machine's thread.
  [[nodiscard]] bool is_digesting() const { return is_digesting_; }
  /// Precondition: !is_digesting().
  void digest(std::uint64_t round, Dump dump);
  /// The same during a replay.
  void check(const Replay::Round& round, Dump dump);
  /// Waits until is_digesting() is false.
  void finish();
  void reset();

 private:
  /// It gets no digest after a failure. `may_pass` is false if another round would fail too.
  using Verdict = std::function<void(Roster&, std::optional<std::uint64_t> digest, bool may_pass)>;

  void start_digester(Dump dump, Verdict verdict);

  const NodeId own_;
  Alarms& alarms_;
  const std::function<void()> on_change_;
  mutable std::mutex mutex_;  // guards the next two
  Roster roster_;
  std::chrono::steady_clock::time_point first_missed_at_;
  std::atomic<bool> is_digesting_ = false;
  int failures_ = 0;  // in a row; of the digester
  std::jthread digester_;
};

}  // namespace sluice::redis
