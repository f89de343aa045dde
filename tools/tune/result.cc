#include "tools/tune/result.h"

#include <algorithm>

#include "tools/cli/json.h"

namespace sluice::tools {
namespace {

/// Two runs of one point differ by so much on a quiet machine, in throughput.
constexpr double kQuietNoise = 0.03;
/// A p99 is so many times less certain than a throughput.
constexpr double kP99NoiseFactor = 5;

double median(std::vector<double> values) {
  std::ranges::sort(values);
  const std::size_t middle = values.size() / 2;
  return values.size() % 2 == 1 ? values[middle] : (values[middle - 1] + values[middle]) / 2;
}

double range_share(const std::vector<double>& values) {
  const auto [least, most] = std::ranges::minmax(values);
  return most > least ? (most - least) / median(values) : 0;
}

TuneResult medians_at(const TunePoint& point, const std::vector<TuneResult>& results) {
  std::vector<double> entries, p50, p99;
  for (const TuneResult& one : results) {
    if (one.point != point || one.entries_per_s <= 0) continue;
    entries.push_back(one.entries_per_s);
    p50.push_back(one.p50_ms);
    p99.push_back(one.p99_ms);
  }
  if (entries.empty()) return {.point = point, .runs = 0};
  return {.point = point,
          .entries_per_s = median(entries),
          .p50_ms = median(p50),
          .p99_ms = median(p99),
          .runs = static_cast<std::uint32_t>(entries.size()),
          .spread = range_share(entries),
          .p99_spread = range_share(p99),
          .entries_per_s_lowest = std::ranges::min(entries),
          .p99_ms_highest = std::ranges::max(p99)};
}

}  // namespace

bool is_eligible(const TuneResult& result) {
  return result.point.fsync == result.point.usual_fsync && result.entries_per_s > 0;
}

bool reaches_rate(const TuneResult& result, const TuneGoal& goal) {
  const double share = result.point.rate > 0 ? 1 - kQuietNoise : 1;
  return result.entries_per_s > 0 && result.entries_per_s >= goal.entries_per_s_min * share;
}

bool meets(const TuneResult& result, const TuneGoal& goal) {
  return reaches_rate(result, goal) && (goal.p99_ms_max <= 0 || result.p99_ms <= goal.p99_ms_max);
}

bool meets_in_every_run(const TuneResult& result, const TuneGoal& goal) {
  return meets({result.point, result.entries_per_s_lowest, result.p50_ms, result.p99_ms_highest},
               goal);
}

bool is_better(const TuneResult& a, const TuneResult& b, const TuneGoal& goal, double margin) {
  if (meets(a, goal) != meets(b, goal)) return meets(a, goal);
  if (reaches_rate(a, goal) != reaches_rate(b, goal)) return reaches_rate(a, goal);
  const bool by_latency = reaches_rate(a, goal) && (goal.entries_per_s_min > 0 || !meets(a, goal));
  if (by_latency) return a.p99_ms * (1 + margin) < b.p99_ms;
  if (a.entries_per_s > b.entries_per_s * (1 + margin)) return true;
  const bool equal = b.entries_per_s <= a.entries_per_s * (1 + margin);
  return margin > 0 && equal && a.p99_ms * (1 + kP99NoiseFactor * margin) < b.p99_ms;
}

std::vector<TuneResult> medians(const std::vector<TuneResult>& results) {
  std::vector<TuneResult> all;
  for (const TuneResult& one : results)
    if (std::ranges::find(all, one.point, &TuneResult::point) == all.end())
      all.push_back(medians_at(one.point, results));
  return all;
}

std::optional<std::size_t> best_of(const std::vector<TuneResult>& results, const TuneGoal& goal) {
  std::optional<std::size_t> best;
  for (std::size_t i = 0; i < results.size(); ++i)
    if (is_eligible(results[i]) && (!best || is_better(results[i], results[*best], goal))) best = i;
  return best;
}

double noise_of(const TuneResult& a, const TuneResult& b) {
  return std::max({kQuietNoise, a.spread, b.spread});
}

double p99_noise_of(const TuneResult& a, const TuneResult& b) {
  return std::max({kP99NoiseFactor * kQuietNoise, a.p99_spread, b.p99_spread});
}

bool has_more_throughput(const TuneResult& a, const TuneResult& b) {
  return a.entries_per_s > b.entries_per_s * (1 + noise_of(a, b));
}

bool has_lower_p99(const TuneResult& a, const TuneResult& b) {
  return a.p99_ms * (1 + p99_noise_of(a, b)) < b.p99_ms;
}

std::vector<TuneResult> frontier(const std::vector<TuneResult>& results) {
  std::vector<TuneResult> front;
  for (const TuneResult& one : results) {
    const bool beaten = std::ranges::any_of(results, [&](const TuneResult& other) {
      const bool as_good = other.entries_per_s >= one.entries_per_s && other.p99_ms <= one.p99_ms;
      const bool better = other.entries_per_s > one.entries_per_s || other.p99_ms < one.p99_ms;
      return is_eligible(other) && as_good && better;
    });
    if (is_eligible(one) && !beaten) front.push_back(one);
  }
  std::ranges::sort(front, {}, &TuneResult::entries_per_s);
  return front;
}

Json point_json(const TunePoint& point) {
  return {{"batch_bytes_max", point.batch_bytes_max},
          {"writes_inflight_max", point.writes_inflight_max},
          {"inflight_bytes_max", point.inflight_bytes_max},
          {"outstanding", point.outstanding},
          {"fsync", point.fsync},
          {"rate", point.rate},
          {"client_batch_bytes", point.client_batch_bytes},
          {"commit_bytes", point.commit_bytes == 0 ? Json() : Json(point.commit_bytes)},
          {"commit_wait_us",
           point.commit_wait_us == kCommitWaitAutomatic ? Json() : Json(point.commit_wait_us)}};
}

}  // namespace sluice::tools
