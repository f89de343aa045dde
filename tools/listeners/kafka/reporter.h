// Tells `sluice health` whether this listener serves. docs/operating/monitor.md has the table of
// conditions. It runs on the loop's thread, so its reports end when that thread hangs.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/compaction/compaction_service.h"
#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {

class Reporter {
 public:
  /// Makes the first report. The references must outlive it.
  Reporter(Loop& loop, const Logs& logs, Controller& controller,
           const CompactionService& compaction, ListenerHost& host, NodeId node,
           std::uint32_t producers_max, std::function<void(const Notice&)> on_notice);

 private:
  /// A leader counts only if it has a listener, as in the answer to Metadata.
  struct Leaders {
    bool has_coordinator = false;
    bool coordinates = false;
    bool leads_partition = false;
    std::size_t offline_count = 0;  // partitions without a leader
    std::string offline_topic{};    // the first topic with such a partition
  };

  void tick();
  [[nodiscard]] Leaders leaders_in(const View& view) const;
  void add_conditions(const View& view, ListenerReport& report);
  void add_limits(const View& view, ListenerReport& report) const;
  /// Brings `unmet_` up to date, and logs what is new in it.
  void check_options(const std::shared_ptr<const View>& view);

  Loop& loop_;
  const Logs& logs_;
  Controller& controller_;
  const CompactionService& compaction_;
  ListenerHost& host_;
  const NodeId node_;
  const std::uint32_t producers_max_;                   // as in Config
  const std::function<void(const Notice&)> on_notice_;  // may be empty
  const std::shared_ptr<std::atomic<bool>> awaits_state_ = std::make_shared<std::atomic<bool>>();
  bool has_served_ = false;

  std::set<std::string> unmet_;  // a sentence for each option that does not hold
  std::shared_ptr<const View> checked_view_;
  std::vector<ClusterLimits> checked_limits_;  // of each topic
};

}  // namespace sluice::kafka
