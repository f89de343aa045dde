#include "tools/tune/choice.h"

#include <gtest/gtest.h>

#include <initializer_list>
#include <vector>

namespace sluice::tools {
namespace {

class TuneChoice : public testing::Test {
 protected:
  struct Figures {
    double entries_per_s, p99_ms;
  };

  void measured(const TunePoint& point, std::initializer_list<Figures> runs) {
    for (const Figures& run : runs)
      runs_.push_back({point, run.entries_per_s, run.p99_ms / 2, run.p99_ms});
  }
  void thrice(const TunePoint& point, Figures run) { measured(point, {run, run, run}); }

  TuneResult choice() const {
    const std::vector<TuneResult> all = medians(runs_);
    return all.at(recommended(all, goal_, start_).value());
  }
  std::string lossy_policy() const {
    const auto taken = policy_if_loss_is_allowed(medians(runs_), choice(), goal_);
    return taken ? taken->point.fsync : "not known";
  }

  const TunePoint usual_;
  const TunePoint deep_{.writes_inflight_max = 8};
  const TunePoint interval_{.fsync = "interval=10ms"};
  const TunePoint never_{.fsync = "never"};
  TuneGoal goal_;
  TuneStart start_;
  std::vector<TuneResult> runs_;
};

TEST_F(TuneChoice, AGainBeyondTheSpreadIsRecommended) {
  measured(usual_, {{990, 5}, {1000, 5}, {1010, 5}});
  thrice(deep_, {1080, 5});
  EXPECT_EQ(choice().point, deep_);
}

TEST_F(TuneChoice, AGainWithinTheSpreadIsNot) {
  measured(usual_, {{950, 5}, {1000, 5}, {1050, 5}});
  thrice(deep_, {1080, 5});
  EXPECT_EQ(choice().point, usual_);
}

TEST_F(TuneChoice, AChangeNeedsThreeRunsOnBothSides) {
  measured(usual_, {{1000, 5}});
  measured(deep_, {{2000, 5}});
  EXPECT_EQ(choice().point, usual_);
  measured(deep_, {{2000, 5}, {2000, 5}});
  EXPECT_EQ(choice().point, usual_);
  measured(usual_, {{1000, 5}, {1000, 5}});
  EXPECT_EQ(choice().point, deep_);
}

TEST_F(TuneChoice, ALowerP99IsJudgedByTheSpreadOfTheP99) {
  goal_.entries_per_s_min = 500;
  measured(usual_, {{1000, 3}, {1000, 5}, {1000, 7}});
  thrice(deep_, {1000, 4});
  EXPECT_EQ(choice().point, usual_);
  const TunePoint shallow{.writes_inflight_max = 1};
  thrice(shallow, {1000, 2});
  EXPECT_EQ(choice().point, shallow);
}

TEST_F(TuneChoice, NoiseDoesNotCarryAChangeOverTheTarget) {
  goal_.p99_ms_max = 5;
  measured(usual_, {{1000, 4.5}, {1000, 5.1}, {1000, 6}});
  thrice(deep_, {1000, 4.9});
  EXPECT_EQ(choice().point, usual_);
}

TEST_F(TuneChoice, ASizeAboveAllBytesInFlightNeverWins) {
  const TunePoint target{.commit_bytes = 256u << 10};
  thrice(usual_, {1000, 5});
  thrice(target, {2000, 5});
  start_.entry_bytes = 800;
  EXPECT_EQ(choice().point, usual_);
  start_.entry_bytes = 16u << 10;
  EXPECT_EQ(choice().point, target);
}

TEST_F(TuneChoice, TheSettingsOfARunningClusterStayWithoutAGain) {
  start_.usual = {.commit_wait_us = 2000, .fsync = "never", .usual_fsync = "never"};
  TunePoint automatic = start_.usual;
  automatic.commit_wait_us = kCommitWaitAutomatic;
  thrice(start_.usual, {1000, 5});
  thrice(automatic, {1010, 5});
  EXPECT_EQ(choice().point, start_.usual);
  automatic.writes_inflight_max = 2;
  thrice(automatic, {2000, 5});
  EXPECT_EQ(choice().point, automatic);
}

TEST_F(TuneChoice, TheBatchThatALargeEntryNeedsIsNoChange) {
  start_.entry_bytes = 1u << 20;
  const TunePoint needed{.batch_bytes_max = 2u << 20, .outstanding = 1};
  measured(needed, {{100, 5}});
  EXPECT_EQ(choice().point, needed);
}

TEST_F(TuneChoice, AmongEqualChangesAndLoadsTheSmallestWins) {
  const TunePoint one{.writes_inflight_max = 1};
  thrice(usual_, {1000, 5});
  thrice({.outstanding = 1024}, {1020, 5});
  EXPECT_EQ(choice().point, usual_);
  thrice({.writes_inflight_max = 2}, {1520, 5});
  thrice(one, {1500, 5});
  EXPECT_EQ(choice().point, one);
}

TEST_F(TuneChoice, ALoadThatKeepsTheTargetInEveryRunComesFirst) {
  goal_.p99_ms_max = 5;
  const TunePoint lower{.outstanding = 64};
  measured(usual_, {{1000, 4}, {1000, 4}, {1000, 9}});
  EXPECT_EQ(choice().point, usual_);
  thrice(lower, {500, 2});
  EXPECT_EQ(choice().point, lower);
}

TEST_F(TuneChoice, OneRunCountsOnlyIfNoConfirmedResultMeetsTheTarget) {
  const TunePoint other{.outstanding = 64};
  thrice(usual_, {1000, 6});
  measured(other, {{2000, 4}});
  EXPECT_EQ(choice().point, usual_);
  goal_.p99_ms_max = 5;
  EXPECT_EQ(choice().point, other);
}

TEST_F(TuneChoice, TheSmallestEqualBatchLosesNothingBeyondTheSpread) {
  thrice(usual_, {1000, 5});
  thrice({.client_batch_bytes = 64u << 10}, {800, 5});
  measured({.client_batch_bytes = 256u << 10}, {{990, 5}});
  EXPECT_EQ(smallest_equal_batch(medians(runs_), choice(), goal_), 1u << 20);
  measured({.client_batch_bytes = 256u << 10}, {{990, 5}, {990, 5}});
  EXPECT_EQ(smallest_equal_batch(medians(runs_), choice(), goal_), 256u << 10);
}

TEST_F(TuneChoice, ARiskWithoutAGainIsNotAdvised) {
  measured(usual_, {{900, 5}, {1000, 5}, {1100, 5}});
  thrice(interval_, {1100, 5});
  EXPECT_EQ(lossy_policy(), "not known");
  thrice(never_, {1150, 5});
  EXPECT_EQ(lossy_policy(), "always");
}

TEST_F(TuneChoice, OfTwoEqualPoliciesTheSaferOneIsAdvised) {
  thrice(usual_, {1000, 5});
  thrice(interval_, {2000, 5});
  thrice(never_, {2020, 5});
  EXPECT_EQ(lossy_policy(), "interval=10ms");
}

TEST_F(TuneChoice, NeverIsAdvisedIfItBeatsBothOthers) {
  goal_.entries_per_s_min = 500;
  thrice(usual_, {1000, 5});
  thrice(interval_, {1000, 3});
  thrice(never_, {1000, 1});
  EXPECT_EQ(lossy_policy(), "never");
  EXPECT_EQ(choice().point, usual_);
}

}  // namespace
}  // namespace sluice::tools
