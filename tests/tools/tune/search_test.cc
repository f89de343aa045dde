#include "tools/tune/search.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "tools/cli/json.h"
#include "tools/tune/choice.h"

namespace sluice::tools {
namespace {

TuneResult result(double entries_per_s, double p99_ms, TunePoint point = {}) {
  return {std::move(point), entries_per_s, p99_ms / 2, p99_ms};
}

/// True if the points differ at most in their load.
bool same_knobs(const TunePoint& a, TunePoint b) {
  b.outstanding = a.outstanding;
  b.rate = a.rate;
  return a == b;
}

/// A machine: what it does at a point.
using Machine = std::function<TuneResult(const TunePoint&)>;

/// Runs a search to its end. More than 100 measurements are no search.
TuneSearch searched(const TuneGoal& goal, const Machine& machine, std::uint64_t entry_bytes = 256) {
  TuneSearch search(goal, {entry_bytes});
  for (int i = 0; i < 100; ++i) {
    const auto point = search.next();
    if (!point) return search;
    EXPECT_EQ(search.next(), point);  // the same until add()
    search.add(machine(*point));
  }
  ADD_FAILURE() << "the search does not end";
  return search;
}

TuneResult chosen(const TuneSearch& search, const TuneGoal& goal, std::uint64_t entry_bytes = 256) {
  const auto all = medians(search.results());
  const auto best = recommended(all, goal, {entry_bytes});
  EXPECT_TRUE(best.has_value());
  return best ? all[*best] : TuneResult();
}

/// Throughput saturates with the load, latency grows with it; depth 2, a wait of 500 us and
/// commits of 256 KiB are best.
TuneResult machine(const TunePoint& point) {
  const double load = point.outstanding;
  const double depth = point.writes_inflight_max == 2 ? 1.3 : 1;
  const double commit =
      (point.commit_bytes == 256u << 10 ? 1.2 : 1) * (point.commit_wait_us == 500 ? 1.1 : 1);
  const double entries = 1e6 * load / (load + 200) * depth * commit;
  return result(entries, 0.5 + load / 100, point);
}

TEST(TuneGoal, WithoutALimitThroughputDecides) {
  const TuneGoal goal;
  EXPECT_TRUE(is_better(result(110, 9), result(100, 1), goal));
  EXPECT_FALSE(is_better(result(100, 1), result(110, 9), goal));
  // Within the noise the p99 decides, if it is much lower.
  EXPECT_FALSE(is_better(result(101, 9), result(100, 9), goal, 0.03));
  EXPECT_TRUE(is_better(result(101, 4), result(100, 9), goal, 0.03));
  EXPECT_TRUE(is_better(result(99, 4), result(100, 9), goal, 0.03));
  EXPECT_FALSE(is_better(result(90, 4), result(100, 9), goal, 0.03));
  EXPECT_TRUE(is_better(result(1, 9), result(0, 0), goal));
  EXPECT_FALSE(is_better(result(0, 0), result(1, 9), goal));
}

TEST(TuneGoal, WithALimitOnlyThatIsWorthAnythingWhichKeepsIt) {
  const TuneGoal goal{5};
  EXPECT_TRUE(is_better(result(10, 5), result(1000, 5.01), goal));
  EXPECT_TRUE(is_better(result(20, 5), result(10, 1), goal));
  EXPECT_TRUE(is_better(result(10, 6), result(1000, 7), goal));  // none does: the closest
  EXPECT_FALSE(is_better(result(0, 0), result(1000, 7), goal));  // could not be measured
}

TEST(TuneResults, MediansAreTakenPointByPoint) {
  TunePoint other;
  other.outstanding = 1;
  const auto all = medians({result(3, 30), result(7, 70, other), result(1, 10), result(100, 20)});
  ASSERT_EQ(all.size(), 2u);
  EXPECT_DOUBLE_EQ(all[0].entries_per_s, 3);
  EXPECT_DOUBLE_EQ(all[0].p99_ms, 20);
  EXPECT_EQ(all[1].point, other);
  EXPECT_DOUBLE_EQ(medians({result(1, 1), result(3, 1)})[0].entries_per_s, 2);
}

TEST(TuneResults, WhatIsNotDurableIsNeverChosen) {
  TunePoint never;
  never.fsync = "never";
  EXPECT_EQ(best_of({result(9, 1, never), result(1, 1)}, {}), 1u);
  EXPECT_EQ(best_of({result(9, 1, never)}, {}), std::nullopt);
  EXPECT_EQ(best_of({result(0, 0)}, {}), std::nullopt);
  EXPECT_EQ(best_of({}, {}), std::nullopt);
}

TEST(TuneGoal, WithARateTheLatencyDecides) {
  const TuneGoal goal{.entries_per_s_min = 100};
  EXPECT_TRUE(is_better(result(100, 2), result(1000, 5), goal));
  EXPECT_TRUE(is_better(result(100, 9), result(99, 1), goal)) << "it reaches the rate";
  EXPECT_TRUE(is_better(result(99, 9), result(50, 1), goal)) << "none does: the closest";
  const TuneGoal both{.p99_ms_max = 5, .entries_per_s_min = 100};
  EXPECT_TRUE(meets(result(100, 5), both));
  EXPECT_FALSE(meets(result(100, 6), both));
  EXPECT_FALSE(meets(result(99, 5), both));
}

TEST(TuneGoal, IfBothLimitsCannotBeKeptTheRateComesFirst) {
  const TuneGoal both{.p99_ms_max = 1, .entries_per_s_min = 100};
  EXPECT_TRUE(is_better(result(100, 9), result(10, 2), both));
  EXPECT_TRUE(is_better(result(100, 3), result(900, 9), both));
  EXPECT_TRUE(is_better(result(90, 9), result(10, 2), both));
}

TEST(TuneResults, ARunThatFailedIsNoRunWithoutLatency) {
  const TuneResult one = medians({result(0, 0), result(90, 4), result(110, 8)}).at(0);
  EXPECT_EQ(one.runs, 2u);
  EXPECT_DOUBLE_EQ(one.p99_ms, 6);
  EXPECT_DOUBLE_EQ(one.spread, 0.2);
  EXPECT_DOUBLE_EQ(one.p99_spread, 4.0 / 6);
}

TEST(TuneResults, TheFrontierHasWhatNoOtherBeatsInBoth) {
  TunePoint never;
  never.fsync = "never";
  const auto front = frontier({result(100, 5), result(50, 1), result(90, 6), result(50, 2),
                               result(500, 0.1, never), result(0, 0)});
  ASSERT_EQ(front.size(), 2u);
  EXPECT_DOUBLE_EQ(front[0].entries_per_s, 50);
  EXPECT_DOUBLE_EQ(front[0].p99_ms, 1);
  EXPECT_DOUBLE_EQ(front[1].entries_per_s, 100);
}

TEST(TuneSearch, FindsTheMostThroughput) {
  const TuneResult best = chosen(searched({}, machine, 1024), {}, 1024);
  EXPECT_EQ(best.point.outstanding, 4096u);
  EXPECT_EQ(best.point.writes_inflight_max, 2u);
  EXPECT_EQ(best.point.commit_bytes, 256u << 10);
  EXPECT_EQ(best.point.commit_wait_us, 500u);
  EXPECT_EQ(best.point.fsync, "always");
}

TEST(TuneSearch, FindsTheMostThroughputWithinAP99) {
  const TuneGoal goal{4};
  const TuneResult best = chosen(searched(goal, machine), goal);
  EXPECT_EQ(best.point.outstanding, 256u);  // 1024 would take 10.7 ms
  EXPECT_EQ(best.point.writes_inflight_max, 2u);
  EXPECT_LE(best.p99_ms, 4);
}

TEST(TuneSearch, TheLimitOfTheFormatIsNoKnob) {
  const TuneSearch search = searched({}, machine, 16u << 10);
  for (const TuneResult& one : search.results()) EXPECT_EQ(one.point.batch_bytes_max, 1u << 20);
}

TEST(TuneSearch, ACommitSizeIsNotTriedUnderALoadThatCannotFillIt) {
  const TuneSearch search = searched({}, machine, 1024);
  int tried = 0;
  for (const TuneResult& one : search.results()) {
    if (one.point.commit_bytes == 0) continue;
    ++tried;
    EXPECT_GT(one.point.outstanding * 1024, one.point.commit_bytes);
  }
  EXPECT_GT(tried, 0);
}

TEST(TuneSearch, OnARunningClusterItBeginsWithItsSettingsAndCanKeepItsPolicy) {
  const TuneStart start{
      .usual = {.commit_wait_us = 30'000, .fsync = "never", .usual_fsync = "never"}};
  for (const bool keeps_policy : {true, false}) {
    TuneSearch search({}, start);
    if (keeps_policy) search.keep_policy();
    EXPECT_EQ(search.next(), start.usual);
    std::set<std::string> tried;
    while (const auto point = search.next()) {
      tried.insert(point->fsync);
      search.add(result(1e6 / (1 + std::log2(1 + kTuneKnobs[1].rank_in(*point))), 1, *point));
    }
    EXPECT_EQ(tried.size(), keeps_policy ? 1u : 3u);
    EXPECT_FALSE(search.skipped());
    const auto all = medians(search.results());
    const TunePoint best = all.at(recommended(all, {}, start).value()).point;
    EXPECT_EQ(changed_settings(best, start.usual),
              (ClusterSettings{{ClusterSetting::kCommitWaitUs, 0}}));
  }
}

TEST(TuneSearch, AComparisonOfPoliciesCanEndEarly) {
  TuneSearch search({}, {});
  while (search.next().value().fsync == "always") search.add(machine(*search.next()));
  search.keep_policy();
  EXPECT_EQ(search.next(), std::nullopt);
}

TEST(TuneSearch, LuckInFirstRunsIsFoundOut) {
  std::map<std::string, int> runs;
  const TuneSearch search = searched({}, [&](const TunePoint& point) {
    const bool lucky = runs[point_json(point).dump()]++ == 0 && point.writes_inflight_max != 4;
    return result(point.outstanding * (lucky ? 1500 : 1000), 1, point);
  });
  const TuneResult best = chosen(search, {});
  EXPECT_TRUE(same_knobs(best.point, TunePoint()));
  EXPECT_EQ(best.point.outstanding, 4096u);
  EXPECT_EQ(best.runs, kTuneRuns);
}

TEST(TuneSearch, ALoadThatKeptTheP99OnlyOnceGivesWayToALowerOne) {
  const TuneGoal goal{5};
  std::map<std::string, int> runs;
  const TuneSearch search = searched(goal, [&](const TunePoint& point) {
    const bool stalls = runs[point_json(point).dump()]++ > 0 && point.outstanding > 64;
    return result(point.outstanding * 1000, stalls ? 9 : 1, point);
  });
  EXPECT_EQ(chosen(search, goal).point.outstanding, 64u);
  EXPECT_EQ(chosen(search, goal).runs, kTuneRuns);
}

/// Its closed loops are those of machine(). An open loop shows a stall of 20 ms.
TuneResult stalling_machine(const TunePoint& point) {
  return point.rate > 0 ? result(point.rate * 0.999, 20, point) : machine(point);
}

TEST(TuneSearch, ATargetRateIsJudgedInAnOpenLoop) {
  const TuneGoal goal{.p99_ms_max = 5, .entries_per_s_min = 50'000};
  const TuneSearch search = searched(goal, stalling_machine);
  const TuneResult best = chosen(search, goal);
  EXPECT_EQ(best.point.rate, 50'000);
  EXPECT_TRUE(same_knobs(best.point, TunePoint()));
  EXPECT_TRUE(reaches_rate(best, goal));
  EXPECT_FALSE(meets(best, goal));
  EXPECT_EQ(policies(medians(search.results()), best).size(), 3u);
}

TEST(TuneSearch, WithARateEachMeasurementHasThatLoad) {
  for (const double rate : {1e9, 2000.0, 10.0}) {
    const TuneSearch search = searched({.entries_per_s_min = rate}, stalling_machine);
    for (const TuneResult& one : search.results()) EXPECT_EQ(one.point.rate, rate);
  }
}

TEST(TuneSearch, TheRateHoldsAlsoIfThePresentSettingsFail) {
  TuneStart start{256};
  start.usual.commit_wait_us = 100'000;
  TuneSearch search({.entries_per_s_min = 2000}, start);
  for (int i = 0; i < 100 && search.next(); ++i) {
    const TunePoint point = *search.next();
    ASSERT_EQ(point.rate, 2000);
    search.add(point.commit_wait_us == 100'000 ? result(0, 0, point) : result(2000, 5, point));
  }
  EXPECT_FALSE(search.next());
}

TEST(TuneSearch, WithARateItLeavesEachBadSettingOfACluster) {
  const TuneGoal goal{.entries_per_s_min = 20'000};
  for (const TunePoint& bad : {TunePoint{.commit_wait_us = 100'000},
                               {.commit_bytes = 4096},
                               {.commit_wait_us = 30'000, .writes_inflight_max = 1}}) {
    const TuneStart start{.usual = bad};
    TuneSearch search(goal, start);
    while (const auto point = search.next()) {
      const double wait_ms = static_cast<double>(kTuneKnobs[1].rank_in(*point)) / 1e3;
      const double factor =
          (point->commit_bytes == 4096 ? 2 : 1) * (point->writes_inflight_max == 1 ? 2 : 1);
      search.add(result(point->rate, (3 + wait_ms) * factor, *point));
    }
    const auto all = medians(search.results());
    EXPECT_LT(all.at(recommended(all, goal, start).value()).p99_ms, 1.2 * 3);
  }
}

TEST(TuneSearch, EachSmallerBatchIsConfirmedAtTheChosenPoint) {
  const TuneSearch search = searched({}, machine, 1024);
  const auto sizes = batch_sizes(medians(search.results()), chosen(search, {}, 1024));
  EXPECT_EQ(sizes.size(), 3u);
  EXPECT_TRUE(std::ranges::all_of(sizes, is_confirmed));
  EXPECT_FALSE(search.skipped());
}

TEST(TuneSearch, WithLittleTimeItStillConfirmsAndComparesThePolicies) {
  TuneSearch search({}, {});
  for (std::size_t left = 18; left > 0; --left) {
    search.set_time_left(left);
    if (const auto point = search.next()) search.add(machine(*point));
  }
  EXPECT_TRUE(search.skipped());
  EXPECT_TRUE(policy_if_loss_is_allowed(medians(search.results()), chosen(search, {}), {}));
}

TuneSearch searched_within(std::size_t measurements, const TuneGoal& goal) {
  TuneSearch search(goal, {});
  for (std::size_t left = measurements; left > 0; --left) {
    search.set_time_left(left);
    if (const auto point = search.next()) search.add(machine(*point));
  }
  return search;
}

TEST(TuneSearch, WithLittleTimeTheSettingsComeFirst) {
  for (std::size_t measurements = 10; measurements <= 40; ++measurements) {
    const TuneSearch search = searched_within(measurements, {});
    const TuneResult best = chosen(search, {});
    EXPECT_EQ(best.point.outstanding, 4096u) << measurements;
    EXPECT_EQ(best.point.writes_inflight_max, 2u) << measurements;
    EXPECT_TRUE(is_confirmed(best)) << measurements;
    if (measurements < 16) continue;
    EXPECT_TRUE(policy_if_loss_is_allowed(medians(search.results()), best, {})) << measurements;
  }
}

TEST(TuneSearch, WithLittleTimeOnlyLoadsThatCanServeTheGoalAreMeasured) {
  const auto loads_for = [](const TuneGoal& goal) {
    const TuneSearch search = searched_within(12, goal);
    std::set<std::uint32_t> loads;
    for (const TuneResult& one : search.results())
      if (one.point.rate == 0) loads.insert(one.point.outstanding);
    return loads;
  };
  using Loads = std::set<std::uint32_t>;
  EXPECT_EQ(loads_for({}), (Loads{256, 1024, 4096}));
  EXPECT_EQ(loads_for({.p99_ms_max = 4}), (Loads{256, 1024}));
  EXPECT_EQ(loads_for({.p99_ms_max = 1}), (Loads{1, 16, 64, 256}));
}

TEST(TuneSearch, AFlatMachineKeepsTheDefaults) {
  const TuneResult best =
      chosen(searched({}, [](const TunePoint& point) { return result(1000, 1, point); }), {});
  EXPECT_TRUE(same_knobs(best.point, TunePoint()));
}

TEST(TuneSearch, BeginsWithTheDefaultsAtTheUsualLoad) {
  TuneSearch search({}, {});
  EXPECT_EQ(search.next(), TunePoint());
}

TEST(TuneSearch, MeasuresTheBestThreeTimesAndTheRestOnce) {
  const TuneSearch search = searched({}, machine);
  std::map<std::string, int> counts;
  for (const TuneResult& one : search.results()) ++counts[point_json(one.point).dump()];
  EXPECT_EQ(counts[point_json(chosen(search, {}).point).dump()], 3);
  for (const auto& [point, count] : counts) EXPECT_TRUE(count == 1 || count == 3) << point;
}

TEST(TuneSearch, OtherPoliciesComeLastAndAtTheChosenPoint) {
  const TuneSearch search = searched({}, machine);
  const auto& all = search.results();
  ASSERT_GE(all.size(), 7u);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::size_t left = all.size() - i;
    const char* const fsync = left > 6 ? "always" : left % 2 == 0 ? "interval=10ms" : "never";
    EXPECT_EQ(all[i].point.fsync, fsync);
  }
  TunePoint last = all.back().point;
  last.fsync = "always";
  EXPECT_EQ(last, chosen(search, {}).point);
}

TEST(TuneSearch, EveryPointIsOneThatNodesTake) {
  // One that would like each window as small as possible.
  const Machine narrow = [](const TunePoint& point) {
    TuneResult one = machine(point);
    one.entries_per_s *= 1 + 1e6 / static_cast<double>(point.inflight_bytes_max);
    return one;
  };
  for (const std::uint64_t entry_bytes : {16u, 256u, 100u << 10, 1u << 20}) {
    const TuneSearch search = searched({}, narrow, entry_bytes);
    for (const TuneResult& one : search.results()) {
      EXPECT_GE(one.point.client_batch_bytes, entry_bytes + 128);
      EXPECT_LE(one.point.client_batch_bytes, one.point.batch_bytes_max);
      const auto changed = changed_settings(one.point, {});  // in the loop's head, GCC 16.2 crashes
      for (const auto& [setting, value] : changed) {
        EXPECT_TRUE(rule_of(setting)->allows(value));
        EXPECT_TRUE(setting != ClusterSetting::kInflightBytesMax || value >= 16u << 20);
      }
      EXPECT_LE(one.point.outstanding * entry_bytes, 64u << 20);
    }
  }
}

TEST(TuneSearch, EndsWhereNothingCanBeMeasured) {
  const TuneSearch search =
      searched({}, [](const TunePoint& point) { return result(0, 0, point); });
  EXPECT_LE(search.results().size(), 10u);
}

TEST(TuneSearch, WhatIsLeftFallsToNothing) {
  TuneSearch search({}, {});
  EXPECT_GT(search.left(), 10u);
  while (const auto point = search.next()) {
    EXPECT_GT(search.left(), 0u);
    search.add(machine(*point));
  }
  EXPECT_EQ(search.left(), 0u);
  EXPECT_EQ(search.stage_name(), "done");
}

}  // namespace
}  // namespace sluice::tools
