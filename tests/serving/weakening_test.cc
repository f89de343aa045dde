// When the leader of group 0 makes a change that may end the fsync policy `always`.
#include "engine/serving/weakening.h"

#include <gtest/gtest.h>

namespace sluice::serving {
namespace {

class WeakeningTest : public ::testing::Test {
 protected:
  using Change = catalogue::Change;
  static constexpr ClusterSetting kFsync = ClusterSetting::kFsync;

  /// Returns true if the change is made.
  bool ask(Change change) {
    const auto wait = rule_.check(now_, after(change), facts_);
    if (!wait || wait->announcement) now_ = after(wait ? *wait->announcement : change);
    return !wait;
  }
  bool set(std::uint64_t policy) { return ask({.settings = {{kFsync, policy}}}); }
  bool allow(std::uint64_t revision) { return rule_.allow(now_, revision, facts_); }
  void pass_ms(std::uint64_t ms) { facts_.wall_ns += ms * 1'000'000; }
  catalogue::Catalogue after(Change change) const {
    change.kind = Change::Kind::kConfigure;
    change.now_ns = facts_.wall_ns;
    return catalogue::apply(now_, change).value().catalogue;
  }

  Weakening rule_;
  catalogue::Catalogue now_ = catalogue::founded_by(std::vector<PeerAddress>{{NodeId(1), "a:1"}});
  Weakening::Facts facts_{Term(1), 1, /*has_kafka=*/true};
};

TEST_F(WeakeningTest, AWeakerPolicyWaitsUntilTheCoordinatorAllowsIt) {
  ASSERT_FALSE(set(kFsyncNever));
  const std::uint64_t announced = now_.revision;
  for (int second = 0; second < 60; ++second) {
    pass_ms(1000);
    ASSERT_FALSE(set(kFsyncNever));
  }
  EXPECT_TRUE(allow(announced)) << "the renewals left no break";
  EXPECT_TRUE(set(kFsyncNever));
  EXPECT_TRUE(now_.trial.empty());
}

TEST_F(WeakeningTest, ATrialAndTheRemovalOfAlwaysWaitToo) {
  ASSERT_TRUE(set(kFsyncAlways));
  EXPECT_FALSE(ask({.settings = {{kFsync, kFsyncNever}}, .trial_ms = 1000}));
  EXPECT_FALSE(ask({.unset = {kFsync}}));
}

TEST_F(WeakeningTest, OtherChangesAndClustersWithoutKafkaDoNotWait) {
  EXPECT_TRUE(ask({.settings = {{ClusterSetting::kCommitWaitUs, 5}}}));
  facts_.has_kafka = false;
  EXPECT_TRUE(set(1'000'000'000));
  facts_.has_kafka = true;
  EXPECT_TRUE(set(kFsyncNever)) << "it was weak already";
}

TEST_F(WeakeningTest, AWeakTrialThatEndsInAMomentDoesNotCountAsWeak) {
  now_ = after({.settings = {{kFsync, kFsyncNever}}, .trial_ms = 1000});
  EXPECT_FALSE(set(kFsyncNever));
}

TEST_F(WeakeningTest, ABreakOfTheAnnouncementEndsThePermission) {
  ASSERT_FALSE(set(kFsyncNever));
  const std::uint64_t announced = now_.revision;
  ASSERT_TRUE(allow(announced));
  pass_ms(Weakening::kAnnouncementMs);
  ASSERT_FALSE(set(kFsyncNever));
  EXPECT_FALSE(set(kFsyncNever));
  EXPECT_FALSE(allow(announced));
  EXPECT_TRUE(allow(now_.revision));
}

TEST_F(WeakeningTest, ANewTermTrustsNoEarlierAnnouncement) {
  ASSERT_FALSE(set(kFsyncNever));
  const std::uint64_t announced = now_.revision;
  ASSERT_TRUE(allow(announced));
  now_ = after({});  // Another leader ends it, and begins the next.
  now_ = after({.settings = {{ClusterSetting::kNextFsync, kFsyncNever}}, .trial_ms = 30'000});
  facts_.term = Term(3);
  EXPECT_FALSE(set(kFsyncNever));
  EXPECT_FALSE(allow(announced));
}

TEST_F(WeakeningTest, AnAllowedChangeFirstRenewsAnAnnouncementThatEndsSoon) {
  ASSERT_FALSE(set(kFsyncNever));
  ASSERT_TRUE(allow(now_.revision));
  pass_ms(Weakening::kAnnouncementMs - 3000);
  EXPECT_FALSE(set(kFsyncNever));
  EXPECT_TRUE(set(kFsyncNever));
}

}  // namespace
}  // namespace sluice::serving
