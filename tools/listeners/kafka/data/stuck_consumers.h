// Finds the consumers that stay with a node that refuses them. No IO, and no clock.
//
// After NOT_LEADER_OR_FOLLOWER, librdkafka 2.0 asks the same follower again for up to 5 minutes,
// unless the leader changes. But it follows a preferred replica, also in an answer with an error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "wire/ids.h"

namespace sluice::kafka {

class StuckConsumers {
 public:
  /// The other refusals name no replica, so they make the client ask for metadata.
  static constexpr std::uint32_t kRefusals = 3;
  static constexpr std::uint64_t kPeriodNs = 60'000'000'000;
  /// Further partitions are not counted until there is room.
  static constexpr std::size_t kCountMax = 10'000;

  /// Counts a refusal. Returns true for each kRefusals-th one of a partition in a period.
  [[nodiscard]] bool is_stuck(std::uint64_t connection, GroupId log, std::uint64_t now_ns) {
    if (now_ns >= period_end_ns_) {
      period_end_ns_ = now_ns + kPeriodNs;
      refusals_.clear();
    }
    const std::pair key(connection, log);
    if (refusals_.size() >= kCountMax && !refusals_.contains(key)) return false;
    if (++refusals_[key] < kRefusals) return false;
    refusals_.erase(key);
    return true;
  }

 private:
  std::map<std::pair<std::uint64_t, GroupId>, std::uint32_t> refusals_;
  std::uint64_t period_end_ns_ = 0;
};

}  // namespace sluice::kafka
