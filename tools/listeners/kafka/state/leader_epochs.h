// Leader epochs (KIP-320). Clients need them only to find records that a log has lost, and an
// election loses no committed record. So the whole cluster has one epoch, which rises only at a
// restore or a recovery. Clients accept new leaders within an epoch.
//
// A fetch stamps each batch with the present epoch. So the epoch of a consumer's position says when
// the consumer read the record, and neither logs nor bases store epochs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <vector>

namespace sluice::kafka {

/// librdkafka sends 0 if it knows no epoch, so that number is not used.
inline constexpr std::int32_t kNoLeaderEpoch = -1, kFirstLeaderEpoch = 1;

/// A backup does not know the epochs that began after it, for example at an earlier restore. So a
/// new epoch is at least the number of seconds since 2024. That lasts until 2092, and a clock that
/// is even further ahead leaves room for a million more.
[[nodiscard]] constexpr std::int32_t leader_epoch_at(std::uint64_t time_ns) {
  constexpr std::int64_t k2024 = 1'704'067'200;
  constexpr std::int64_t kMost = std::numeric_limits<std::int32_t>::max() - (1 << 20);
  const auto seconds = static_cast<std::int64_t>(time_ns / 1'000'000'000);
  return static_cast<std::int32_t>(std::clamp<std::int64_t>(seconds - k2024, 0, kMost));
}

/// Where one partition ended when epochs began.
class LogCuts {
 public:
  static constexpr std::size_t kCountMax = 16;
  /// The end of an epoch from which the partition has lost nothing. With the end of the log in its
  /// place, Java would skip the first records of a topic that was deleted and created again.
  static constexpr std::int64_t kNotCut = std::numeric_limits<std::int64_t>::max();

  struct Cut {
    std::int32_t epoch = 0;
    std::int64_t end = 0;
  };

  /// Precondition: no earlier call has named a higher epoch.
  void add(const Cut& cut) {
    std::erase_if(cuts_, [&](const Cut& old) { return old.end >= cut.end; });
    if (!cuts_.empty() && cuts_.back().epoch == cut.epoch) return;
    if (cuts_.size() == kCountMax) cuts_.erase(cuts_.begin());
    cuts_.push_back(cut);
  }
  /// Returns the offset below which the records that were read in `epoch` are still the log's.
  [[nodiscard]] std::int64_t end_of(std::int32_t epoch) const {
    const auto next = std::ranges::upper_bound(cuts_, epoch, {}, &Cut::epoch);
    return next == cuts_.end() ? kNotCut : next->end;
  }
  [[nodiscard]] const std::vector<Cut>& all() const { return cuts_; }

 private:
  std::vector<Cut> cuts_;  // both fields ascend
};

}  // namespace sluice::kafka
