#include "tools/listeners/kafka/control/local_limits.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {

bool LocalLimitKeeper::is_due(const std::shared_ptr<const View>& view) {
  if (std::exchange(view_, view) != view) {
    const auto before = std::exchange(known_, {});
    for (const auto& [name, topic] : view->topics) {
      const Retention limits = local_limits_of(topic->options);
      // An earlier coordinator may have left the limits of a topic that has just turned them off.
      const bool has_options = std::ranges::any_of(topic->options, [](const auto& option) {
        return option.first.starts_with("local.retention.") || uses_archive({option});
      });
      for (const Partition& partition : topic->partitions) {
        const auto old = before.find(partition.group);
        if (old == before.end() && !has_options) continue;
        known_[partition.group] = limits;
        if (old == before.end() || old->second != limits) pending_[partition.group] = limits;
      }
    }
    std::erase_if(pending_, [this](const auto& log) { return !known_.contains(log.first); });
  }
  return !pending_.empty() && Clock::now() >= due_at_;
}

void LocalLimitKeeper::record(Cluster& cluster) {
  // A request wakes its group, and the caller has other chores.
  constexpr std::size_t kLimitsMax = 500;
  constexpr std::chrono::seconds kPause{5};
  std::map<GroupId, Retention> due;
  auto at = pending_.lower_bound(next_);
  for (; at != pending_.end() && due.size() < kLimitsMax; ++at) due.insert(*at);
  next_ = at != pending_.end() ? at->first : GroupId(0);
  for (const auto& [log, code] : cluster.set_local_limits(due)) {
    // kConflict: the log was compacted before.
    if (code == Errc::kOk || code == Errc::kUnknownGroup || code == Errc::kConflict) {
      pending_.erase(log);
    } else {
      due_at_ = Clock::now() + kPause;
    }
  }
}

}  // namespace sluice::kafka
