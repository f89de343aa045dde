#include "tools/listeners/redis/conditions.h"

#include <gtest/gtest.h>

#include <string>

#include "wire/listener_status.h"

namespace sluice::redis {
namespace {

const HealthInputs kPrimary{.is_primary = true, .is_ready = true, .has_been_ready = true};
const HealthInputs kFollower{.knows_primary = true, .is_ready = true, .has_been_ready = true};

/// Returns "name effect patience_ms" for each condition.
std::string said(const HealthInputs& inputs) {
  std::string text;
  for (const ListenerCondition& one : conditions_of(inputs).conditions) {
    text += (text.empty() ? "" : ", ") + one.name + " " + std::string(severity_name(one.severity)) +
            " " + std::to_string(one.patience_ms);
  }
  return text;
}

HealthInputs with(HealthInputs inputs, bool HealthInputs::* state, bool holds = true) {
  inputs.*state = holds;
  return inputs;
}

TEST(RedisConditions, ANodeDoesNotServeBeforeItKnowsAPrimary) {
  EXPECT_EQ(said({}), "no_primary not_serving 0, follower_not_ready degraded 0");
  EXPECT_EQ(said(kPrimary), "");
  EXPECT_EQ(said(kFollower), "");
  HealthInputs blocked = kFollower;
  blocked.obstacle = "no password";
  EXPECT_EQ(said(blocked), "cannot_forward not_serving 0");
}

TEST(RedisConditions, AScriptIsAnOutageOnlyAfterFiveSeconds) {
  HealthInputs inputs = with(kPrimary, &HealthInputs::runs_script);
  inputs.silence_ms = 5000;
  EXPECT_EQ(said(inputs), "");
  inputs.silence_ms = 5001;
  EXPECT_EQ(said(inputs), "primary_busy outage 0");
}

TEST(RedisConditions, AFollowerMayLagBriefly) {
  EXPECT_EQ(said(with(kFollower, &HealthInputs::is_ready, false)),
            "follower_not_ready degraded 5000");
}

TEST(RedisConditions, ARebuiltFollowerIsNotHealthyBeforeItsComparison) {
  const HealthInputs rebuilt = with(kFollower, &HealthInputs::awaits_comparison);
  EXPECT_EQ(said(rebuilt), "awaits_comparison degraded 0");
  EXPECT_EQ(said(with(rebuilt, &HealthInputs::is_ready, false)), "awaits_comparison degraded 0");
}

TEST(RedisConditions, AnImportIsNamedAsTheCauseOfNoPrimary) {
  const ListenerCondition first = conditions_of({.is_held = true}).conditions.at(0);
  EXPECT_EQ(first.name, "no_primary");
  EXPECT_TRUE(first.text.contains("import --abort"));
}

TEST(RedisConditions, EachAlarmOfARepairIsOne) {
  EXPECT_EQ(said(with(kFollower, &HealthInputs::cannot_apply)), "cannot_apply degraded 0");
  EXPECT_EQ(said(with(kFollower, &HealthInputs::differs)), "differs degraded 0");
  EXPECT_EQ(said(with(kPrimary, &HealthInputs::holds_replies)), "holds_replies outage 0");
  EXPECT_EQ(said(with(kPrimary, &HealthInputs::awaits_majority)), "awaits_majority degraded 0");
  EXPECT_EQ(said(with(kPrimary, &HealthInputs::snapshot_refused)), "snapshot_refused degraded 0");
  EXPECT_EQ(said(with(kPrimary, &HealthInputs::snapshot_unchecked)),
            "snapshot_unchecked degraded 0");
  EXPECT_EQ(said(with(kPrimary, &HealthInputs::not_compared)), "not_compared degraded 0");
}

}  // namespace
}  // namespace sluice::redis
