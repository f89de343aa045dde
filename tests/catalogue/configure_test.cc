// engine/catalogue/configure: the settings of a cluster.
#include <gtest/gtest.h>

#include <vector>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue::configure_test {
namespace {

using enum ClusterSetting;

class ConfigureTest : public testing::Test {
 protected:
  /// Returns the reason of a refusal.
  std::string set(ClusterSettings settings, std::vector<ClusterSetting> unset = {},
                  std::uint32_t trial_ms = 0) {
    const auto changed = apply(now_, {.kind = Change::Kind::kConfigure,
                                      .settings = std::move(settings),
                                      .unset = std::move(unset),
                                      .trial_ms = trial_ms,
                                      .now_ns = 5});
    if (!changed) return changed.error();
    now_ = changed->catalogue;
    EXPECT_EQ(decode(encode(now_)), now_);
    return {};
  }

  Catalogue now_ = founded_by(std::vector<PeerAddress>{{NodeId(1), "a:1"}});
};

TEST_F(ConfigureTest, AChangeKeepsTheOtherSettingsAndARepeatedOneChangesNothing) {
  EXPECT_EQ(set({{kCommitBytes, 8192}, {kBusyPollUs, 0}}), "");
  EXPECT_EQ(set({{kCommitWaitUs, kCommitWaitAutomatic}}, {kBusyPollUs}), "");
  EXPECT_EQ(set({{kCommitBytes, 8192}}, {kFsync}), "");
  EXPECT_EQ(now_.settings,
            (ClusterSettings{{kCommitBytes, 8192}, {kCommitWaitUs, kCommitWaitAutomatic}}));
  EXPECT_EQ(now_.revision, 2u);
  EXPECT_EQ(now_.fsync_revision, 0u);
}

TEST_F(ConfigureTest, AChangeKeepsThePausesOfARestoredCluster) {
  now_.age_pauses.add(3, 7);
  EXPECT_EQ(set({{kCommitBytes, 8192}}), "");
  EXPECT_EQ(now_.age_pauses.bounds(), (std::vector<std::uint64_t>{3, 7}));
}

TEST_F(ConfigureTest, ValuesOutOfRangeAndUnknownSettingsAreRefused) {
  EXPECT_EQ(set({{kWritesInflightMax, 0}}), "writes-inflight-max cannot be 0");
  EXPECT_NE(set({{kFsync, 999'999}}), "");
  EXPECT_NE(set({{kCommitBytes, 4095}}), "");
  EXPECT_NE(set({{ClusterSetting{200}, 1}}), "");
  EXPECT_NE(set({{kNextFsync, kFsyncNever}}), "");
  EXPECT_NE(set({{kBusyPollUs, 0}}, {}, kTrialMsMax + 1), "");
  EXPECT_EQ(now_.revision, 0u);
  now_.settings[ClusterSetting{200}] = 1;
  EXPECT_EQ(decode(encode(now_)), now_) << "a newer program may have it";
  now_.settings[kWritesInflightMax] = 0;
  EXPECT_FALSE(decode(encode(now_)).has_value());
}

TEST_F(ConfigureTest, ATrialLeavesTheSettingsAndEndsWithTheNextChange) {
  EXPECT_EQ(set({{kFsync, kFsyncAlways}}), "");
  EXPECT_EQ(set({{kFsync, kFsyncNever}}, {}, /*trial_ms=*/2), "");
  EXPECT_EQ(now_.settings, (ClusterSettings{{kFsync, kFsyncAlways}}));
  EXPECT_EQ(now_.trial_end_ns, 2'000'005u);
  EXPECT_EQ(now_.fsync_revision, 2u);
  // The groups have ended their demands for the trial, so they have to confirm this one.
  EXPECT_EQ(set({{kFsync, kFsyncAlways}}), "");
  EXPECT_TRUE(now_.trial.empty());
  EXPECT_EQ(now_.fsync_revision, 3u);
}

}  // namespace
}  // namespace sluice::catalogue::configure_test
