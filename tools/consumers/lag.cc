#include "tools/consumers/lag.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/session/history.h"

namespace sluice::tools {
namespace {

using io::Task;
using LogState = LogPosition::State;

constexpr std::size_t kLogsAtOnceMax = 64;

/// Fills the lag from the first entry with data at or behind `from`. The cluster's own entries
/// before it are no lag. `state` is the result unless this finds a worse one.
Task<LogState> find_data(admin::Cluster& cluster, LogPosition& log, Index from, Index last_data,
                         LogState state) {
  while (from <= last_data) {
    const client::ReadOptions question{.group = log.group,
                                       .from = from,
                                       .count_max = 64,
                                       .bytes_max = 4096,
                                       .level = client::ReadLevel::kLinearizable};
    const admin::Read read = co_await cluster.read(question);
    if (read.code == Errc::kTrimmed) {
      const session::Probe found = co_await session::probe(cluster, log.group, from);
      if (found.code != Errc::kOk || found.first <= from) co_return LogState::kUnavailable;
      if (found.deleted_data >= from) state = LogState::kTrimmed;
      from = found.first;
      continue;
    }
    if (read.code != Errc::kOk || read.entries.empty()) co_return LogState::kUnavailable;
    const auto data = std::ranges::find(read.entries, false, &client::Entry::internal);
    if (data != read.entries.end()) {
      const std::uint64_t now_ns = cluster.io().wall_ns();
      if (!log.counted)
        log.lag_entries = last_data.next() - std::min(std::max(data->index, from), last_data);
      log.lag_seconds = static_cast<double>(now_ns - std::min(now_ns, data->time_ns)) / 1e9;
      break;
    }
    from = read.entries.back().next();
  }
  co_return state;
}

Task<LogState> measure_counted(admin::Cluster& cluster, LogPosition& log, Index last_data) {
  const CountedPlace& place = *log.counted;
  if (*place.next > *place.end) co_return LogState::kLost;
  const LogState state = *place.next < place.start ? LogState::kTrimmed : LogState::kOk;
  const std::uint64_t first = std::min(std::max(*place.next, place.start), *place.end);
  log.lag_entries = *place.end - first;
  if (log.lag_entries == 0) co_return state;
  const client::LogEndOptions question{.group = log.group, .find_count = first};
  const client::LogEndOutcome found = co_await cluster.log_end(question);
  if (!found.counts) co_return LogState::kUnavailable;
  co_return co_await find_data(cluster, log, found.counts->found_index, last_data, state);
}

Task<LogState> measure_indexed(admin::Cluster& cluster, LogPosition& log, Index last_data) {
  if (log.next > log.end) co_return LogState::kLost;
  if (log.entry.is_known()) {
    const session::Probe found = co_await session::probe(cluster, log.group, log.entry.index);
    if (found.code != Errc::kOk) co_return LogState::kUnavailable;
    if (session::is_lost(log.entry, found)) co_return LogState::kLost;
  }
  co_return co_await find_data(cluster, log, log.next, last_data, LogState::kOk);
}

Task<std::map<GroupId, client::LogEndOutcome>> ends_of(admin::Cluster& cluster,
                                                       std::span<const ConsumerInfo> consumers) {
  std::map<GroupId, client::LogEndOutcome> ends;
  std::vector<GroupId> groups;
  for (const ConsumerInfo& consumer : consumers) {
    for (const LogPosition& log : consumer.logs)
      if (ends.try_emplace(log.group).second) groups.push_back(log.group);
  }
  const auto ask = [&](std::size_t i) { return cluster.log_end(groups[i]); };
  const auto answers = co_await io::when_each(groups.size(), kLogsAtOnceMax, ask);
  for (std::size_t i = 0; i < groups.size(); ++i) ends[groups[i]] = answers[i];
  co_return ends;
}

}  // namespace

Task<> measure_lag(admin::Cluster& cluster, std::span<ConsumerInfo> consumers) {
  const auto ends = co_await ends_of(cluster, consumers);
  // Many names can have the same offset.
  std::map<std::tuple<GroupId, bool, std::uint64_t, Term, std::uint64_t>, const LogPosition*>
      measured;
  std::vector<std::pair<LogPosition*, const LogPosition*>> copies;
  std::vector<LogPosition*> distinct;
  for (ConsumerInfo& consumer : consumers) {
    for (LogPosition& log : consumer.logs) {
      const client::LogEndOutcome& end = ends.at(log.group);
      if (end.code == Errc::kUnknownGroup) log.state = LogState::kDeleted;
      if (end.code != Errc::kOk || (log.counted && !end.counts)) continue;
      if (log.counted) {
        log.counted->start = std::max(log.counted->start, end.counts->trimmed);
        log.counted->end = end.counts->committed;
      }
      log.end = end.commit_index.next();
      log.state = LogState::kNoOffset;
      if (!log.shown_offset()) continue;
      const auto [same, is_new] =
          measured.try_emplace({log.group, log.counted.has_value(), *log.shown_offset(),
                                log.entry.term, log.entry.time_ns},
                               &log);
      if (is_new) distinct.push_back(&log);
      if (!is_new) copies.emplace_back(&log, same->second);
    }
  }
  const auto measure = [&](std::size_t i) {
    LogPosition& log = *distinct[i];
    const Index last_data = ends.at(log.group).data_index;
    return log.counted ? measure_counted(cluster, log, last_data)
                       : measure_indexed(cluster, log, last_data);
  };
  const auto states = co_await io::when_each(distinct.size(), kLogsAtOnceMax, measure);
  for (std::size_t i = 0; i < distinct.size(); ++i) distinct[i]->state = states[i];
  for (const auto& [log, same] : copies) {
    log->state = same->state;
    log->lag_entries = same->lag_entries;
    log->lag_seconds = same->lag_seconds;
  }
}

}  // namespace sluice::tools
