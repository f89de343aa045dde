#include "tools/monitor/consumer_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <functional>
#include <utility>

#include "tools/cli/json.h"
#include "tools/consumers/consumers.h"
#include "tools/consumers/report.h"
#include "tools/monitor/page_feed.h"
#include "tools/monitor/process_metrics.h"

namespace sluice::tools {
namespace {

ConsumerReading reading_of(std::vector<ConsumerInfo> all) {
  ConsumerReading reading{.count = all.size()};
  if (!std::ranges::all_of(all, [](const auto& one) { return totals_of(one).is_complete; }))
    reading.problem = "a log of a consumer does not answer";
  std::ranges::stable_sort(all, std::greater(), [](const ConsumerInfo& one) {
    const ConsumerTotals totals = totals_of(one);
    return std::tuple(totals.logs_failing > 0, totals.lag_seconds, !one.members.empty());
  });
  all.resize(std::min(all.size(), ConsumerReading::kShownMax));
  reading.worst = std::move(all);
  return reading;
}

std::string consumer_labels(const ConsumerInfo& consumer) {
  std::string name;
  for (const char c : shown_name(consumer.name)) {
    if (c == '\\' || c == '"') name += '\\';
    name += c;
  }
  return fmt::format(R"({{consumer="{}",kind="{}",offsets_group="{}"}})", name, consumer.kind,
                     consumer.offsets_group ? std::to_string(consumer.offsets_group->value()) : "");
}

}  // namespace

std::string consumer_metrics(const ConsumerReading& reading) {
  std::string text = single_metric("sluice_consumers", "Names in the watched offsets groups.",
                                   static_cast<double>(reading.count)) +
                     single_metric("sluice_consumers_unreadable",
                                   "1 if an offsets group or a log of a consumer cannot be read.",
                                   reading.problem.empty() ? 0 : 1);
  const auto add = [&](std::string_view name, std::string_view help, const auto& value_of) {
    text += fmt::format("# HELP sluice_{0} {1}\n# TYPE sluice_{0} gauge\n", name, help);
    for (const ConsumerInfo& one : reading.worst)
      text += fmt::format("sluice_{}{} {}\n", name, consumer_labels(one), value_of(one));
  };
  add("consumer_lag_entries", "Entries that the consumer has not committed.",
      [](const ConsumerInfo& one) { return totals_of(one).lag_entries; });
  add("consumer_lag_seconds", "Age of the oldest entry that the consumer has not committed.",
      [](const ConsumerInfo& one) { return totals_of(one).lag_seconds; });
  add("consumer_members", "Consumers that have joined under the name.",
      [](const ConsumerInfo& one) { return one.members.size(); });
  add("consumer_logs_failing", "Logs in which the entry at the offset is trimmed or lost.",
      [](const ConsumerInfo& one) { return totals_of(one).logs_failing; });
  return text;
}

Json consumers_json(const ConsumerReading& reading) {
  Json rows = Json::array();
  for (const ConsumerInfo& one : reading.worst) {
    rows.push_back(consumer_json(one, /*with_logs=*/false));
    rows.back()["members"] = one.members.size();
  }
  return {{"count", reading.count}, {"problem", reading.problem}, {"worst", rows}};
}

ConsumerWatch::ConsumerWatch(ClusterOptions cluster)
    : cluster_(std::move(cluster)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

ConsumerReading ConsumerWatch::newest(std::vector<GroupId> offsets_groups) {
  constexpr std::chrono::minutes kWantedFor{5};  // longer than the interval of a scraper
  const std::lock_guard lock(mutex_);
  if (offsets_groups.empty()) return {};
  groups_ = std::move(offsets_groups);
  wanted_until_ = Clock::now() + kWantedFor;
  changed_.notify_one();
  return newest_;
}

void ConsumerWatch::run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait(lock, stop, [this] { return Clock::now() < wanted_until_; })) return;
    const std::vector<GroupId> groups = groups_;
    lock.unlock();
    try {
      require_descriptors();
      // A Link would take part in the node's signals.
      const auto cluster = checked(admin::Cluster::open({.client = client_options(cluster_),
                                                         .timeout_ms = cluster_.timeout_ms,
                                                         .data_path = &session::data_path()}));
      Consumers consumers(*cluster, cluster_, groups, [&] { return stop.stop_requested(); });
      for (bool wanted = true; wanted;) {
        const Clock::time_point began = Clock::now();
        wanted = publish(reading_of(consumers.list()), groups, began, stop);
      }
    } catch (const std::exception& error) {
      publish({.problem = error.what()}, groups, Clock::now(), stop);
    }
  }
}

/// Many consumers take at most a tenth of the time, up to a pause of a minute.
bool ConsumerWatch::publish(ConsumerReading reading, const std::vector<GroupId>& groups,
                            Clock::time_point began, const std::stop_token& stop) {
  const auto pause = std::clamp<Clock::duration>(9 * (Clock::now() - began),
                                                 std::chrono::seconds(3), std::chrono::minutes(1));
  std::unique_lock lock(mutex_);
  newest_ = std::move(reading);
  (void)changed_.wait_for(lock, stop, pause, [&] { return groups != groups_; });
  if (Clock::now() >= wanted_until_) newest_ = {};
  return Clock::now() < wanted_until_ && groups == groups_ && !stop.stop_requested();
}

}  // namespace sluice::tools
