#include "tools/listeners/redis/repair/alarms.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>

namespace sluice::redis {
namespace {

struct AlarmRow {
  const char* event;  // the metric has the same name
  Notice::Level level;
  const char* help;
};

/// In the order of Alarm.
constexpr auto kAlarmRows = std::to_array<AlarmRow>({
    {"redis_cannot_apply", Notice::Level::kError, "1 if this node's Redis fails on the log."},
    {"redis_differs", Notice::Level::kError, "1 if this node's data is not the primary's."},
    {"redis_holds_replies", Notice::Level::kError,
     "1 if this primary holds all replies, because no majority can apply the log."},
    {"redis_awaits_majority", Notice::Level::kWarning,
     "1 if no majority has the data of this primary."},
    {"redis_snapshot_refused", Notice::Level::kError,
     "1 if Redis cannot load this node's last snapshot."},
    {"redis_snapshot_unchecked", Notice::Level::kError,
     "1 if the check of this node's last snapshot could not run."},
    {"redis_not_compared", Notice::Level::kWarning, "1 if this node cannot compare its data."},
    {"redis_untested_version", Notice::Level::kWarning,
     "1 if Sluice was not tested with this version of Redis."},
});

constexpr auto kTestedServers =
    std::to_array<std::string_view>({"redis 7.0", "redis 8.8", "valkey 9.1"});

}  // namespace

void Alarms::raise(Alarm alarm, const std::string& text) {
  static_assert(kAlarmRows.size() == kCount);
  const auto number = static_cast<std::size_t>(alarm);
  if (!is_raised_[number].exchange(true))
    on_notice_({kAlarmRows[number].level, kAlarmRows[number].event, text});
}

void Alarms::clear(Alarm alarm) {
  const auto number = static_cast<std::size_t>(alarm);
  if (!is_raised_[number].exchange(false)) return;
  on_notice_({Notice::Level::kInfo, "redis_resolved",
              fmt::format("the condition {} has ended", kAlarmRows[number].event)});
}

void Alarms::check_version(const std::string& kind) {
  if (std::ranges::count(kTestedServers, kind) > 0) return clear(Alarm::kUntestedVersion);
  raise(Alarm::kUntestedVersion,
        fmt::format("this node runs {}, and Sluice was tested only with {}. The promise is as good "
                    "as the replication of that version",
                    kind, fmt::join(kTestedServers, ", ")));
}

void Alarms::note_changed_data() {
  shows_change_until_ = std::chrono::steady_clock::now() + std::chrono::hours(1);
  on_notice_({Notice::Level::kError, "redis_data_changed",
              "this node's data differs from that of the last primary, but no better node is left. "
              "Clients get this data from now on"});
}

void Alarms::add_metrics(listeners::MetricsText& out) const {
  constexpr std::string_view kPrefix = "redis_";
  for (std::size_t number = 0; number < kCount; ++number) {
    const AlarmRow& row = kAlarmRows[number];
    out.gauge(row.event + kPrefix.size(), has(static_cast<Alarm>(number)) ? 1 : 0, row.help);
  }
  out.gauge("data_changed", std::chrono::steady_clock::now() < shows_change_until_.load() ? 1 : 0,
            "1 for an hour after this node became the primary with other data than the last one.");
  out.counter("comparisons_total", comparisons.load(),
              "Digests of this primary, or those of this follower that were the primary's.");
  out.counter("repairs_total", repairs.load(),
              "Snapshots of the primary that have replaced this node's data.");
}

}  // namespace sluice::redis
