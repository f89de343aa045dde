// Gives the partitions of a topic with remote.storage.enable its local.retention.* as their local
// limits. The coordinator does so after each change of the options, and once when it takes over.
#pragma once

#include <chrono>
#include <map>
#include <memory>

#include "tools/listeners/kafka/control/cluster.h"
#include "wire/retention.h"

namespace sluice::kafka {

/// It serves one period as the coordinator. One thread uses it.
class LocalLimitKeeper {
 public:
  /// Returns true if record() has work for this view. It does not block.
  [[nodiscard]] bool is_due(const std::shared_ptr<const View>& view);
  /// Sets some limits, and tries those that fail again later. Throws Refusal if it is stopped.
  void record(Cluster& cluster);

 private:
  using Clock = std::chrono::steady_clock;

  std::shared_ptr<const View> view_;
  std::map<GroupId, Retention> known_;  // the partitions of `view_` that have or had the option
  std::map<GroupId, Retention> pending_;
  GroupId next_{};  // of `pending_`
  Clock::time_point due_at_{};
};

}  // namespace sluice::kafka
