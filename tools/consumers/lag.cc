#include "tools/consumers/lag.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

namespace sluice::tools {
namespace {

using LogState = LogPosition::State;

/// Measures one position, with one request after the other. It must stay in place until `done`.
class LagMeter {
 public:
  LagMeter(session::Calls& calls, LogPosition& log, Index last_data)
      : calls_(calls), log_(log), last_data_(last_data) {}

  void begin(std::function<void()> done) {
    done_ = std::move(done);
    log_.state = LogState::kOk;
    if (log_.counted) return find_counted(*log_.counted);
    if (log_.next > log_.end) return end(LogState::kLost);
    if (!log_.entry.is_known()) return find_data(log_.next);
    session::probe(calls_, log_.group, log_.entry.index, [this](const session::Probe& found) {
      if (found.code != Errc::kOk) return end(LogState::kUnavailable);
      session::is_lost(log_.entry, found) ? end(LogState::kLost) : find_data(log_.next);
    });
  }

 private:
  void find_counted(const CountedPlace& place) {
    if (*place.next > *place.end) return end(LogState::kLost);
    if (*place.next < place.start) log_.state = LogState::kTrimmed;
    const std::uint64_t first = std::min(std::max(*place.next, place.start), *place.end);
    log_.lag_entries = *place.end - first;
    if (log_.lag_entries == 0) return done_();
    const auto tag =
        session::Calls::tag<client::LogEndOutcome>([this](const client::LogEndOutcome& found) {
          found.counts ? find_data(found.counts->found_index) : end(LogState::kUnavailable);
        });
    calls_.client().log_end(
        tag, {.group = log_.group, .timeout_ms = calls_.timeout_ms(), .find_count = first});
  }

  /// The cluster's own entries before the first one with data are no lag.
  void find_data(Index from) {
    if (from > last_data_) return done_();
    const auto tag = session::Calls::tag<client::ReadOutcome>(
        [this, from](const client::ReadOutcome& outcome) { take(from, outcome); });
    calls_.client().read(tag, {.group = log_.group,
                               .from = from,
                               .count_max = 64,
                               .bytes_max = 4096,
                               .timeout_ms = calls_.timeout_ms(),
                               .level = client::ReadLevel::kLinearizable});
  }

  void take(Index from, const client::ReadOutcome& outcome) {
    if (outcome.code == Errc::kTrimmed) return pass_trimmed(from);
    if (outcome.code != Errc::kOk || outcome.entries.empty()) return end(LogState::kUnavailable);
    const auto data = std::ranges::find(outcome.entries, false, &client::Entry::internal);
    if (data == outcome.entries.end()) return find_data(outcome.entries.back().next());
    const std::uint64_t now_ns = calls_.io().wall_ns();
    if (!log_.counted)
      log_.lag_entries = last_data_.next() - std::min(std::max(data->index, from), last_data_);
    log_.lag_seconds = static_cast<double>(now_ns - std::min(now_ns, data->time_ns)) / 1e9;
    done_();
  }

  void pass_trimmed(Index from) {
    session::probe(calls_, log_.group, from, [this, from](const session::Probe& found) {
      if (found.code != Errc::kOk || found.first <= from) return end(LogState::kUnavailable);
      if (found.deleted_data >= from) log_.state = LogState::kTrimmed;
      find_data(found.first);
    });
  }

  void end(LogState state) {
    log_.state = state;
    done_();
  }

  session::Calls& calls_;
  LogPosition& log_;
  const Index last_data_;
  std::function<void()> done_;
};

std::map<GroupId, client::LogEndOutcome> ends_of(ClusterLink& link,
                                                 std::span<const ConsumerInfo> consumers) {
  std::map<GroupId, client::LogEndOutcome> ends;
  for (const ConsumerInfo& consumer : consumers) {
    for (const LogPosition& log : consumer.logs) ends.try_emplace(log.group);
  }
  auto at = ends.begin();
  link.run_each(ends.size(), [&](std::size_t, std::function<void()> done) {
    const auto own = at++;
    link.calls().log_end(own->first, [own, done](const client::LogEndOutcome& end) {
      own->second = end;
      done();
    });
  });
  return ends;
}

}  // namespace

void measure_lag(ClusterLink& link, std::span<ConsumerInfo> consumers) {
  const auto ends = ends_of(link, consumers);
  // Many names can have the same offset.
  std::map<std::tuple<GroupId, bool, std::uint64_t, Term, std::uint64_t>, const LogPosition*>
      measured;
  std::vector<std::pair<LogPosition*, const LogPosition*>> copies;
  std::vector<LagMeter> meters;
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
      if (is_new) meters.emplace_back(link.calls(), log, end.data_index);
      if (!is_new) copies.emplace_back(&log, same->second);
    }
  }
  link.run_each(meters.size(), [&](std::size_t i, auto done) { meters[i].begin(std::move(done)); });
  for (const auto& [log, same] : copies) {
    log->state = same->state;
    log->lag_entries = same->lag_entries;
    log->lag_seconds = same->lag_seconds;
  }
}

}  // namespace sluice::tools
