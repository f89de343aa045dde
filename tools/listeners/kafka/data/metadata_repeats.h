// Frees a client that has seen a higher leader epoch than this cluster has. No IO, and no clock.
//
// That happens if a backup is restored twice and the clock was set back in between, or if another
// cluster takes over the addresses. Java and librdkafka then ignore all metadata, and keep asking
// for it. Nothing in their requests shows why. But both forget their epoch after one answer without
// epochs. So a connection that keeps asking gets such an answer now and then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace sluice::kafka {

class MetadataRepeats {
 public:
  static constexpr std::uint64_t kPeriodNs = 30'000'000'000;
  /// Of one period. A consumer that meets a restore must get the new epoch, and check its position,
  /// before it gets this answer. So answers count less while a partition has no leader.
  static constexpr std::uint32_t kAnswers = 10, kAnswersWithoutLeader = 100;
  static constexpr std::size_t kConnectionsMax = 100'000;

  /// Counts an answer. Returns true if it must have no epochs: at most once in a period.
  [[nodiscard]] bool hides_epochs(std::uint64_t connection, bool has_all_leaders,
                                  std::uint64_t now_ns) {
    if (now_ns >= period_end_ns_ || points_.size() >= kConnectionsMax) {
      period_end_ns_ = now_ns + kPeriodNs;
      points_.clear();
    }
    std::uint32_t& points = points_[connection];
    if (points >= kAnswersWithoutLeader) return false;
    points += has_all_leaders ? kAnswersWithoutLeader / kAnswers : 1;
    return points >= kAnswersWithoutLeader;
  }

 private:
  std::unordered_map<std::uint64_t, std::uint32_t> points_;  // by connection
  std::uint64_t period_end_ns_ = 0;
};

}  // namespace sluice::kafka
