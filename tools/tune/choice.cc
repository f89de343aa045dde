#include "tools/tune/choice.h"

#include <algorithm>
#include <span>
#include <tuple>

#include "tools/tune/knobs.h"

namespace sluice::tools {
namespace {

/// An open loop has about as many entries in flight as fall due during the latency.
double bytes_in_flight(const TuneResult& result, const TuneStart& start) {
  const TunePoint& point = result.point;
  const double entries = point.rate > 0 ? point.rate * result.p99_ms / 1e3 : point.outstanding;
  return entries * static_cast<double>(start.entry_bytes);
}

enum class Evidence : std::uint8_t { kRefuted, kOpen, kProven };

/// Judges the settings of `one` against the defaults under the same load.
Evidence evidence_for(const TuneResult& one, const std::vector<TuneResult>& results,
                      const TuneGoal& goal, const TuneStart& start) {
  if (!is_eligible(one) || without_needless_changes(one, start) != one.point)
    return Evidence::kRefuted;
  const TunePoint defaults = defaults_at(one.point, start);
  if (one.point == defaults) return Evidence::kProven;
  const auto usual = std::ranges::find(results, defaults, &TuneResult::point);
  if (usual == results.end() || !is_confirmed(*usual) || !is_confirmed(one)) return Evidence::kOpen;
  return beats(one, *usual, goal) ? Evidence::kProven : Evidence::kRefuted;
}

/// Removes all but the results with the highest `rank`.
void keep_highest(std::vector<TuneResult>& results, const auto& rank) {
  if (results.empty()) return;
  const auto highest = rank(std::ranges::max(results, {}, rank));
  std::erase_if(results, [&](const TuneResult& one) { return rank(one) < highest; });
}

/// The results with at least this evidence; of an open loop if there are any.
std::vector<TuneResult> with_evidence(Evidence least, const std::vector<TuneResult>& results,
                                      const TuneGoal& goal, const TuneStart& start) {
  std::vector<TuneResult> kept;
  for (const TuneResult& one : results)
    if (evidence_for(one, results, goal, start) >= least) kept.push_back(one);
  keep_highest(kept, [](const TuneResult& one) { return one.point.rate > 0; });
  return kept;
}

/// A simpler point sorts first.
auto complexity_of(const TunePoint& point, const TuneStart& start) {
  const TunePoint usual = defaults_at(point, start);
  int changed = 0;
  std::array<std::uint64_t, kTuneKnobs.size()> ranks{};
  for (std::size_t i = 0; i < kTuneKnobs.size(); ++i) {
    ranks[i] = kTuneKnobs[i].rank_in(point);
    changed += ranks[i] != kTuneKnobs[i].rank_in(usual) ? 1 : 0;
  }
  return std::tuple(changed, ranks, point.outstanding);
}

/// True if `one` is no worse than `best`, as far as their runs can tell.
bool is_as_good(const TuneResult& one, const TuneResult& best, const TuneGoal& goal) {
  return is_confirmed(one) && is_confirmed(best) && !beats(best, one, goal) &&
         meets(one, goal) >= meets(best, goal) &&
         meets_in_every_run(one, goal) >= meets_in_every_run(best, goal);
}

}  // namespace

TunePoint defaults_at(const TunePoint& point, const TuneStart& start) {
  TunePoint usual = start.usual;
  usual.outstanding = point.outstanding;
  usual.rate = point.rate;
  while (usual.batch_bytes_max < start.batch_bytes_min()) usual.batch_bytes_max *= 2;
  usual.client_batch_bytes = usual.batch_bytes_max;
  return usual;
}

TunePoint without_needless_changes(const TuneResult& result, const TuneStart& start) {
  TunePoint point = result.point;
  const TunePoint usual = defaults_at(point, start);
  for (const TuneKnob& knob : kTuneKnobs) {
    const auto lower = static_cast<double>(std::min(knob.rank_in(point), knob.rank_in(usual)));
    if (knob.is_limit && lower >= bytes_in_flight(result, start))
      point.*knob.value = usual.*knob.value;
  }
  return point;
}

bool beats(const TuneResult& a, const TuneResult& b, const TuneGoal& goal) {
  if (!is_confirmed(a) || !is_confirmed(b)) return false;
  if (goal.entries_per_s_min > 0)
    return reaches_rate(b, goal) ? reaches_rate(a, goal) && has_lower_p99(a, b)
                                 : has_more_throughput(a, b);
  if (!meets(b, goal)) return has_lower_p99(a, b);
  if (!meets(a, goal) || has_more_throughput(b, a)) return false;
  return has_more_throughput(a, b) || has_lower_p99(a, b);
}

std::vector<TuneResult> contenders(const std::vector<TuneResult>& results, const TuneGoal& goal,
                                   const TuneStart& start) {
  std::vector<TuneResult> open = with_evidence(Evidence::kOpen, results, goal, start);
  std::ranges::stable_sort(open, [&](const TuneResult& a, const TuneResult& b) {
    const bool steady = meets_in_every_run(a, goal);
    return steady != meets_in_every_run(b, goal) ? steady : is_better(a, b, goal);
  });
  return open;
}

std::optional<std::size_t> recommended(const std::vector<TuneResult>& results, const TuneGoal& goal,
                                       const TuneStart& start) {
  std::vector<TuneResult> pool = with_evidence(Evidence::kProven, results, goal, start);
  keep_highest(pool, [&](const TuneResult& one) {
    return std::tuple(meets(one, goal), is_confirmed(one), meets_in_every_run(one, goal));
  });
  const auto best = best_of(pool, goal);
  if (!best) return {};
  TunePoint simplest = pool[*best].point;
  for (const TuneResult& one : pool) {
    if (is_as_good(one, pool[*best], goal) &&
        complexity_of(one.point, start) < complexity_of(simplest, start))
      simplest = one.point;
  }
  return std::ranges::find(results, simplest, &TuneResult::point) - results.begin();
}

std::vector<TuneResult> batch_sizes(const std::vector<TuneResult>& results,
                                    const TuneResult& chosen) {
  std::vector<TuneResult> sizes;
  for (const TuneResult& one : results) {
    TunePoint point = one.point;
    point.client_batch_bytes = chosen.point.client_batch_bytes;
    if (point == chosen.point && one.entries_per_s > 0) sizes.push_back(one);
  }
  std::ranges::sort(sizes, {}, [](const TuneResult& one) { return one.point.client_batch_bytes; });
  return sizes;
}

std::uint64_t smallest_equal_batch(const std::vector<TuneResult>& results, const TuneResult& chosen,
                                   const TuneGoal& goal) {
  std::uint64_t smallest = chosen.point.client_batch_bytes;
  for (const TuneResult& one : batch_sizes(results, chosen))
    if (is_as_good(one, chosen, goal)) smallest = std::min(smallest, one.point.client_batch_bytes);
  return smallest;
}

std::vector<TuneResult> policies(const std::vector<TuneResult>& results, const TuneResult& chosen) {
  std::vector<TuneResult> found;
  TunePoint point = chosen.point;
  for (const char* policy : kTunePolicies) {
    point.fsync = policy;
    const auto one = std::ranges::find(results, point, &TuneResult::point);
    if (one != results.end() && one->entries_per_s > 0) found.push_back(*one);
  }
  return found;
}

std::optional<TuneResult> policy_if_loss_is_allowed(const std::vector<TuneResult>& results,
                                                    const TuneResult& chosen,
                                                    const TuneGoal& goal) {
  const std::vector<TuneResult> all = policies(results, chosen);
  if (all.size() < kTunePolicies.size() || !std::ranges::all_of(all, is_confirmed)) return {};
  std::size_t taken = 0;
  for (std::size_t i = 1; i < all.size(); ++i) {
    const auto is_beaten = [&](const TuneResult& safer) { return beats(all[i], safer, goal); };
    if (std::ranges::all_of(std::span(all).first(i), is_beaten)) taken = i;
  }
  return all[taken];
}

std::optional<TuneResult> best_codec(const std::vector<TuneResult>& codecs, const TuneGoal& goal) {
  if (codecs.size() != kTuneCodecs.size() || !std::ranges::all_of(codecs, is_confirmed)) return {};
  TuneResult best = codecs.front();
  for (const TuneResult& one : codecs) {
    if (beats(one, best, goal)) best = one;
  }
  return best;
}

}  // namespace sluice::tools
