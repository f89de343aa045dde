// The bad states of a node's data (REPAIR.md). Each one is a metric and an event of the log.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "engine/notice.h"
#include "tools/listeners/common/metrics_text.h"

namespace sluice::redis {

enum class Condition : std::uint8_t {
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
class Conditions {
 public:
  struct Active {
    Condition condition;
    std::string_view name;  // of its event, such as "redis_differs"
    std::string text;       // what is wrong, and what to do
  };

  explicit Conditions(std::function<void(const Notice&)> on_notice)
      : on_notice_(std::move(on_notice)) {}

  // They log a change.
  void raise(Condition condition, std::string text);
  void clear(Condition condition);
  /// Raises kUntestedVersion unless the tests have run with this kind of server, as "redis 7.0".
  void check_version(const std::string& kind);

  [[nodiscard]] bool has(Condition condition) const;
  [[nodiscard]] std::vector<Active> active() const;
  void add_metrics(listeners::MetricsText& out) const;

  std::atomic<std::uint64_t> comparisons = 0, repairs = 0;

 private:
  static constexpr std::size_t kCount = static_cast<std::size_t>(Condition::kUntestedVersion) + 1;

  const std::function<void(const Notice&)> on_notice_;
  mutable std::mutex mutex_;
  std::array<std::string, kCount> texts_;  // empty: it does not hold
};

}  // namespace sluice::redis
