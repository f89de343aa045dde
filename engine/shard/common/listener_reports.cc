#include "engine/shard/common/listener_reports.h"

#include <algorithm>
#include <utility>

#include "wire/listener_status.h"

namespace sluice::shard {
namespace {

/// The reader's clock can be a little older than the listener's.
std::uint64_t ms_between(std::uint64_t from_ns, std::uint64_t to_ns) {
  return (std::max(from_ns, to_ns) - from_ns) / 1'000'000;
}

ListenerCondition hang_of(const ListenerReport& report, std::uint64_t silence_ms) {
  using enum ListenerCondition::Severity;
  return {.name = "hangs",
          .severity = report.role == ListenerReport::Role::kPrimary ? kOutage : kNotServing,
          .text = "the listener has not reported for " + std::to_string(silence_ms / 1000) +
                  " s, so one of its threads hangs: restart the node",
          .age_ms = silence_ms - report.valid_ms};
}

}  // namespace

void ListenerReports::set(const void* listener, ListenerReport report, std::uint64_t now_ns) {
  Stored next{bounded(std::move(report)), now_ns, {}};
  const std::lock_guard lock(mutex_);
  Stored& stored = stored_[listener];
  for (const ListenerCondition& condition : next.report.conditions) {
    const auto known = stored.since_ns.find(condition.name);
    next.since_ns[condition.name] = known != stored.since_ns.end() ? known->second : now_ns;
  }
  stored = std::move(next);
}

void ListenerReports::erase(const void* listener) {
  const std::lock_guard lock(mutex_);
  stored_.erase(listener);
}

std::string ListenerReports::name_of(const void* listener) const {
  const std::lock_guard lock(mutex_);
  const auto found = stored_.find(listener);
  return found == stored_.end() ? "" : found->second.report.listener;
}

std::vector<ListenerReport> ListenerReports::read(std::uint64_t now_ns) const {
  std::vector<ListenerReport> reports;
  const std::lock_guard lock(mutex_);
  for (const auto& [listener, stored] : stored_) {
    ListenerReport& report = reports.emplace_back(stored.report);
    const std::uint64_t silence_ms = ms_between(stored.reported_ns, now_ns);
    if (silence_ms > report.valid_ms) {
      report.conditions = {hang_of(report, silence_ms)};
      continue;
    }
    // Only a report proves that a condition has lasted: the whole process may have been paused.
    std::erase_if(report.conditions, [&](const ListenerCondition& condition) {
      return ms_between(stored.since_ns.at(condition.name), stored.reported_ns) <
             condition.patience_ms;
    });
    for (ListenerCondition& condition : report.conditions)
      condition.age_ms = ms_between(stored.since_ns.at(condition.name), now_ns);
  }
  return bounded(std::move(reports));
}

}  // namespace sluice::shard
