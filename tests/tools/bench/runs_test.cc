#include "tools/bench/runs.h"

#include <gtest/gtest.h>

#include <initializer_list>

#include "tools/bench/compare.h"
#include "tools/cli/json.h"

namespace sluice::tools {
namespace {

std::vector<BenchReport> runs_with(std::initializer_list<std::uint64_t> rates) {
  std::vector<BenchReport> runs;
  for (const std::uint64_t rate : rates) {
    runs.emplace_back().measured_s = 1;
    runs.back().entries = rate;
  }
  return runs;
}

Json report_of_runs(std::initializer_list<std::uint64_t> rates) {
  const std::vector<BenchReport> runs = runs_with(rates);
  Json json = bench_json(shown_run(runs));
  json["spread"] = spread_json(runs);
  return json;
}

TEST(BenchRuns, TheMedianRunIsShownWithTheRangeOfAll) {
  const std::vector<BenchReport> runs = runs_with({400, 100, 900, 200});
  EXPECT_EQ(shown_run(runs).entries, 200u);
  const Json spread = spread_json(runs);
  EXPECT_EQ(spread["entries/s"], Json({{"median", 300}, {"min", 100}, {"max", 900}, {"runs", 4}}));
  EXPECT_FALSE(spread.contains("latency p50 ms")) << "no run has it";
  EXPECT_NE(spread_table(spread).find("300.000       100.000       900.000     4"),
            std::string::npos);
}

TEST(BenchRuns, OfAnOpenLoopTheRunWithTheMedianLatencyIsShown) {
  std::vector<BenchReport> runs = runs_with({1000, 1001, 1002});
  for (BenchReport& run : runs) run.rate = 1000;
  runs[0].latency_ns.record(3'000'000);
  runs[1].latency_ns.record(68'000'000);
  runs[2].latency_ns.record(4'000'000);
  EXPECT_EQ(&shown_run(runs), &runs[2]);
  runs[0].entries = 900;
  EXPECT_EQ(&shown_run(runs), &runs[1]) << "one run did not keep up: entries/s decide";
}

TEST(BenchRuns, ARunWithAProblemIsShownAndHasNoPartInTheSpread) {
  std::vector<BenchReport> runs = runs_with({100, 200, 5});
  runs.back().problem = "the disk became full";
  EXPECT_EQ(&shown_run(runs), &runs.back());
  EXPECT_EQ(spread_json(runs)["entries/s"]["min"], 100);
}

TEST(BenchRuns, AComparisonSaysIfTheRangesLieApart) {
  const Json before = report_of_runs({100, 110, 150});
  const auto verdict = [&](const Json& now) { return compare_json(before, now)["entries/s"]; };
  EXPECT_EQ(verdict(report_of_runs({140, 220, 230}))["ratio"], 2);
  EXPECT_EQ(verdict(report_of_runs({140, 220, 230}))["beyond_spread"], false);
  EXPECT_EQ(verdict(report_of_runs({151, 152, 153}))["beyond_spread"], true);
  EXPECT_EQ(verdict(report_of_runs({10, 20, 99}))["beyond_spread"], true);
  EXPECT_TRUE(verdict(report_of_runs({900, 901}))["beyond_spread"].is_null()) << "too few runs";
  EXPECT_NE(compare_table(before, report_of_runs({220, 220, 220})).find("2.00 *"),
            std::string::npos);
}

}  // namespace
}  // namespace sluice::tools
