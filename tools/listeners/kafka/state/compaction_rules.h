// What the options of a topic say about its compaction. Ages count from the append.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sluice::kafka {

struct CompactionRules {
  static constexpr std::int64_t kDayMs = 86'400'000;
  /// No time is longer. So the sum of a date and a few times fits into 64 bits of nanoseconds.
  static constexpr std::int64_t kNeverMs = 36'500 * kDayMs;
  /// Passes that are due by a time lie at least so far apart.
  static constexpr std::int64_t kPauseMsMin = 500;

  std::int64_t tombstone_ms = kDayMs;  // delete.retention.ms
  std::int64_t lag_ms_min = 0, lag_ms_max = 7 * kDayMs;
  /// A pass is due when the dirty records have this share of the partition's bytes, and either this
  /// size or this age. Kafka would have closed their segment then.
  double dirty_ratio = 0.5;
  std::int64_t dirty_bytes_min = 16 << 20, segment_ms = 7 * kDayMs;
  /// A pass spares the *head* of the log, as Kafka spares its open segment, so that a consumer that
  /// is a little late gets every update. The head has the newest records, up to this size and up to
  /// the age head_ms().
  std::int64_t head_bytes = 1 << 30;

  /// Both limits cause a pass at their full age. If that pass cleaned only what has this age, the
  /// next one would be due at once. 0: there is no head.
  [[nodiscard]] std::int64_t head_ms() const {
    const std::int64_t age_ms = std::min(segment_ms, lag_ms_max) / 2;
    return head_bytes == 0 || age_ms < kPauseMsMin ? 0 : age_ms;
  }
  bool operator==(const CompactionRules&) const = default;
};

}  // namespace sluice::kafka
