// Keeps the bad states of a node's data (docs/redis/repair.md), as its threads find them. Each one
// is a metric and a log event. The service passes them on to `sluice health` (../conditions.h).
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "engine/notice.h"
#include "tools/listeners/common/metrics_text.h"

namespace sluice::redis {

enum class Alarm : std::uint8_t {
  kCannotApply,        // this node's Redis fails on the log
  kDiffers,            // its data is not the primary's
  kHoldsReplies,       // on the primary: no majority can apply the log
  kAwaitsMajority,     // on the primary: no majority has its data
  kSnapshotRefused,    // Redis cannot load this node's last snapshot, so that does not count
  kSnapshotUnchecked,  // the check of that snapshot could not run, so it does not count
  kNotCompared,
  kUntestedVersion,
};

/// Any thread may call its functions.
class Alarms {
 public:
  explicit Alarms(std::function<void(const Notice&)> on_notice)
      : on_notice_(std::move(on_notice)) {}

  // They log a change.
  void raise(Alarm alarm, const std::string& text);
  void clear(Alarm alarm);
  /// Raises kUntestedVersion unless the tests have run with this kind of server, as "redis 7.0".
  void check_version(const std::string& kind);
  /// This node serves other data than the last primary. Nothing can end that, so it is no Alarm.
  void note_changed_data();

  [[nodiscard]] bool has(Alarm alarm) const { return is_raised_[static_cast<std::size_t>(alarm)]; }
  void add_metrics(listeners::MetricsText& out) const;

  std::atomic<std::uint64_t> comparisons = 0, repairs = 0;

 private:
  static constexpr std::size_t kCount = static_cast<std::size_t>(Alarm::kUntestedVersion) + 1;

  const std::function<void(const Notice&)> on_notice_;
  std::array<std::atomic<bool>, kCount> is_raised_{};
  std::atomic<std::chrono::steady_clock::time_point> shows_change_until_{};
};

}  // namespace sluice::redis
