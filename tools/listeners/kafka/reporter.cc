#include "tools/listeners/kafka/reporter.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "wire/idempotent.h"

namespace sluice::kafka {
namespace {

/// The partition with the fewest voters decides whether min.insync.replicas holds.
ClusterLimits limits_of(const Topic& topic, const Logs& logs, ClusterLimits usual) {
  if (!topic.options.contains(kInSyncMin)) return usual;
  std::size_t fewest = SIZE_MAX;
  for (const Partition& partition : topic.partitions) {
    const GroupView* const log = logs.view(partition.group);
    if (log != nullptr && !log->voters().empty())
      fewest = std::min(fewest, log->placed ? log->voters().size() : usual.voters);
  }
  if (fewest != SIZE_MAX) usual.voters = fewest;
  return usual;
}

}  // namespace

Reporter::Reporter(Loop& loop, const Logs& logs, Controller& controller,
                   const CompactionService& compaction, ListenerHost& host, NodeId node,
                   std::uint32_t producers_max, std::function<void(const Notice&)> on_notice)
    : loop_(loop),
      logs_(logs),
      controller_(controller),
      compaction_(compaction),
      host_(host),
      node_(node),
      producers_max_(producers_max),
      on_notice_(std::move(on_notice)) {
  tick();
}

void Reporter::tick() {
  const std::shared_ptr<const View> view = controller_.view();
  ListenerReport report{.listener = "kafka"};
  report.add_if(view == nullptr, "no_state", ListenerCondition::Severity::kNotServing,
                "the listener does not know the topics. If this lasts, the log says why "
                "(kafka_waits, kafka_failed)");
  if (view != nullptr) {
    check_options(view);
    add_conditions(*view, report);
    add_limits(*view, report);
  }
  host_.report_conditions(report);
  has_served_ |= report.serves();
  // A look visits each partition. But the end of a problem should show soon.
  loop_.at(loop_.now_ns() + (report.serves() ? 500 : 100) * kMsNs, [this] { tick(); });
}

void Reporter::add_conditions(const View& view, ListenerReport& report) {
  using enum ListenerCondition::Severity;
  constexpr std::uint32_t kSilenceMsMax = 5000;
  // Clients retry through an election, and while the partitions of a new topic find their leaders.
  const std::uint32_t patience_ms = has_served_ ? 2000 : 0;
  const Leaders leaders = leaders_in(view);
  if (leaders.coordinates || leaders.leads_partition) report.role = ListenerReport::Role::kPrimary;
  report.add_if(!leaders.has_coordinator, "no_coordinator", kNotServing,
                "no node with a listener leads the state group, so consumer groups and changes of "
                "topics wait",
                patience_ms);
  report.add_if(leaders.offline_count > 0, "partitions_offline", kNotServing,
                fmt::format("partitions without a leader that has a listener: {}, the first in {}",
                            leaders.offline_count, leaders.offline_topic),
                patience_ms);
  const bool is_late = awaits_state_->exchange(true);
  if (!is_late) controller_.ping([awaits = awaits_state_] { *awaits = false; });
  report.add_if(is_late, "state_busy", leaders.coordinates ? kOutage : kNotServing,
                "the state does not answer: it loads a snapshot, or its thread hangs",
                kSilenceMsMax);
  const std::string crowding = controller_.group_warning();
  report.add_if(!crowding.empty(), "groups_near_limit", kDegraded, crowding);
  const Report::Compaction compaction = compaction_.report();
  report.add_if(compaction.failing > 0, "compaction_fails", kDegraded,
                fmt::format("partitions that are not being compacted: {}, the first is {}",
                            compaction.failing, compaction.problem),
                kSilenceMsMax);
  if (unmet_.empty()) return;
  const std::string others =
      unmet_.size() > 1 ? fmt::format(". {} more options do not hold (kafka_option in the log)",
                                      unmet_.size() - 1)
                        : "";
  report.add_if(true, "option_unmet", kDegraded, *unmet_.begin() + others);
}

void Reporter::add_limits(const View& view, ListenerReport& report) const {
  using enum ListenerCondition::Severity;
  const LimitFill limit = controller_.fullest_limit();
  report.add_if(limit.fill >= LimitFill::kNear, "limit_near", kDegraded, limit.text);

  const auto now_ms = static_cast<std::uint64_t>(
      std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
  const std::uint64_t remembered = std::uint64_t{producers_max_} * kIdempotentProducersFactor;
  for (const auto& [name, topic] : view.topics) {
    for (const Partition& partition : topic->partitions) {
      if (logs_.view(partition.group) == nullptr) continue;
      const std::uint64_t count = logs_.slot(partition.group).transactions.new_producers.at(now_ms);
      if (count < remembered / 5 * 4) continue;
      return report.add_if(true, "many_producers", kDegraded,
                           fmt::format("a partition of topic {} got {} new producers in a day, and "
                                       "remembers {}: raise --producers-max",
                                       name, count, remembered));
    }
  }
}

void Reporter::check_options(const std::shared_ptr<const View>& view) {
  constexpr std::size_t kLinesMax = 100;
  const ClusterLimits usual{host_.voting_nodes().size(), host_.payload_bytes_max(),
                            host_.has_archive()};
  std::vector<ClusterLimits> limits;
  for (const auto& [name, topic] : view->topics) limits.push_back(limits_of(*topic, logs_, usual));
  if (view == checked_view_ && limits == checked_limits_) return;
  checked_view_ = view;
  checked_limits_ = limits;
  const std::set<std::string> known = std::exchange(unmet_, {});
  const auto warn = [&](std::string text) {
    if (on_notice_) on_notice_({Notice::Level::kWarning, "kafka_option", std::move(text)});
  };
  std::size_t lines = 0;
  for (auto own = limits.begin(); const auto& [name, topic] : view->topics) {
    for (const UnmetOption& option : unmet_options(topic->options, *own++, topic->may_compact)) {
      const std::string text = fmt::format("topic {}: {}", name, option.text);
      unmet_.insert(text);
      if (!known.contains(text) && ++lines <= kLinesMax) warn(text);
    }
  }
  if (lines > kLinesMax) warn(fmt::format("{} more options do not hold", lines - kLinesMax));
}

Reporter::Leaders Reporter::leaders_in(const View& view) const {
  const std::vector<NodeId> brokers = host_.nodes_that_claim(view.state_group);
  const auto leader_of = [&](GroupId group) {
    const GroupView* const log = logs_.view(group);
    if (log == nullptr || log->deleted) return kNoNode;
    const bool listens = log->leader == node_ || (view.brokers.contains(log->leader) &&
                                                  std::ranges::binary_search(brokers, log->leader));
    return listens ? log->leader : kNoNode;
  };
  const NodeId coordinator = leader_of(view.state_group);
  Leaders leaders{.has_coordinator = coordinator != kNoNode, .coordinates = coordinator == node_};
  for (const auto& [name, topic] : view.topics) {
    for (const Partition& partition : topic->partitions) {
      const NodeId leader = leader_of(partition.group);
      leaders.leads_partition |= leader == node_;
      if (leader == kNoNode && leaders.offline_count++ == 0) leaders.offline_topic = name;
    }
  }
  return leaders;
}

}  // namespace sluice::kafka
