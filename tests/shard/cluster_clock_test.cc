// engine/shard/cluster_clock: what time it is by a majority.
#include "engine/upkeep/cluster_clock.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::upkeep::cluster_clock_test {
namespace {

constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::uint64_t kDay = 86'400 * kSecond;
constexpr std::uint64_t kYear = 365 * kDay;
constexpr std::uint64_t kRight = 60 * kYear;  // at the steady time 0
const std::vector<NodeId> kThree{NodeId(1), NodeId(2), NodeId(3)};
const std::vector<NodeId> kTwo{NodeId(1), NodeId(2)};

/// Looks with node 1's clock at `wall_ns`.
ClusterClock clock_at(std::uint64_t wall_ns, std::vector<std::uint64_t> others,
                      const std::vector<NodeId>& voters = kThree) {
  ClusterClock clock(NodeId(1));
  for (std::uint32_t i = 0; i < others.size(); ++i) clock.hear(NodeId(i + 2), others[i], 0);
  clock.look(voters, wall_ns, 0);
  return clock;
}

TEST(ClusterClock, S119_OneWrongClockChangesNothing) {
  for (const std::uint64_t wrong : {std::uint64_t{1}, kRight - kYear, kRight + 10 * kYear}) {
    const ClusterClock other = clock_at(kRight, {kRight, wrong});
    EXPECT_EQ(other.time_for(kDay), kRight);
    EXPECT_EQ(other.stamp_offset_ns(), kRight);
    EXPECT_EQ(other.error_ns(), 0);
    const ClusterClock own = clock_at(wrong, {kRight, kRight});
    EXPECT_EQ(own.time_for(kDay), kRight);
    EXPECT_EQ(own.stamp_offset_ns(), kRight);
    EXPECT_EQ(own.error_ns(), static_cast<std::int64_t>(wrong - kRight));
  }
}

TEST(ClusterClock, EntriesDoNotAgeInThePausesOfARestoredCluster) {
  catalogue::AgePauses pauses;
  pauses.add(kRight - 30 * kDay, kRight - 20 * kDay);
  pauses.add(kRight - 10 * kDay, kRight - 2 * kDay);
  ClusterClock clock = clock_at(kRight, {kRight, kRight});
  clock.set_pauses(pauses);
  EXPECT_EQ(clock.time_for(kDay), kRight);
  EXPECT_EQ(clock.time_for(3 * kDay), kRight - 8 * kDay);
  EXPECT_EQ(clock.time_for(13 * kDay), kRight - 18 * kDay);
}

TEST(AgePauses, APauseCountsOnlyUpToNowAndEndsOnce) {
  catalogue::AgePauses pauses;
  pauses.add(10, 20);
  pauses.add(50);
  EXPECT_EQ(pauses.paused_ns(5, 40), 0u) << "the clock is behind the restored moment";
  EXPECT_EQ(pauses.paused_ns(5, 90), 40u);
  EXPECT_EQ(pauses.between_ns(15, 90), 45u);
  EXPECT_EQ(pauses.between_ns(90, 15), 0u);
  for (const std::uint64_t now : {40u, 900u, 90u, 95u}) pauses.end_at(now);
  EXPECT_EQ(pauses.bounds(), (std::vector<std::uint64_t>{10, 20, 50, 90}));
  EXPECT_FALSE(pauses.lasts_beyond(85, /*margin_ns=*/5));
}

TEST(AgePauses, AnEarlierRestoreAbsorbsLaterPausesAndTooManyAreJoined) {
  catalogue::AgePauses pauses;
  for (std::uint64_t begin = 10; begin <= 50; begin += 10) pauses.add(begin, begin + 1);
  EXPECT_EQ(pauses.bounds(), (std::vector<std::uint64_t>{10, 21, 30, 31, 40, 41, 50, 51}));
  pauses.add(35, 60);
  pauses.add(70, 65);  // the clock is behind
  EXPECT_EQ(pauses.bounds(), (std::vector<std::uint64_t>{10, 21, 30, 31, 35, 60}));
  EXPECT_EQ(catalogue::AgePauses::of(pauses.bounds()), pauses);
  EXPECT_FALSE(catalogue::AgePauses::of(std::vector<std::uint64_t>{2, 1}));
}

TEST(ClusterClock, TheEarliestOfThoseThatAgreeJudges) {
  EXPECT_EQ(clock_at(kRight, {kRight - 30 * kSecond, kRight + 30 * kSecond}).time_for(kDay),
            kRight - 30 * kSecond);
}

/// With a stamp that is too late an entry stays longer; with one that is too early it would go.
TEST(ClusterClock, WithoutAMajorityThatAgreesNothingIsOldAndTheLatestClockStamps) {
  for (const auto& [others, voters] : {std::pair{std::vector{kRight - kYear}, kThree},
                                       std::pair{std::vector{kRight - kYear}, kTwo}}) {
    const ClusterClock clock = clock_at(kRight, others, voters);
    EXPECT_EQ(clock.time_for(kDay), std::nullopt);
    EXPECT_EQ(clock.stamp_offset_ns(), kRight);
    EXPECT_EQ(clock.error_ns(), 0) << "it may be the right one";
  }
  EXPECT_EQ(clock_at(kRight - kYear, {kRight}).stamp_offset_ns(), kRight);
  EXPECT_EQ(clock_at(kRight, {}).time_for(kDay), std::nullopt);
  EXPECT_EQ(clock_at(kRight, {}, {NodeId(1)}).time_for(kDay), kRight);
  EXPECT_EQ(clock_at(kRight, {}, {}).time_for(kDay), std::nullopt);
}

TEST(ClusterClock, ANodeThatIsNotHeardAnyMoreDoesNotCount) {
  ClusterClock clock(NodeId(1));
  clock.hear(NodeId(2), kRight, 0);
  clock.look(kThree, kRight + 10 * kSecond, 10 * kSecond);
  EXPECT_EQ(clock.time_for(kDay), kRight + 10 * kSecond) << "its clock runs on";
  const std::uint64_t late = ClusterClock::kHeardNsMax + 1;
  clock.look(kThree, kRight + late, late);
  EXPECT_EQ(clock.time_for(kDay), std::nullopt);
  clock.hear(NodeId(2), kRight + late, late);
  clock.forget(NodeId(2));
  clock.look(kThree, kRight + late, late);
  EXPECT_EQ(clock.time_for(kDay), std::nullopt);
}

/// What was appended before has a stamp that is too early by the jump.
TEST(ClusterClock, AJumpAheadMakesNothingOld) {
  ClusterClock clock(NodeId(1));
  const std::vector<NodeId> alone{NodeId(1)};
  clock.look(alone, kRight, 0);
  clock.look(alone, kRight + kYear, kSecond);
  EXPECT_EQ(clock.time_for(kDay), kRight + kSecond);
  clock.look(alone, kRight + kYear + kDay, kSecond + kDay);
  EXPECT_EQ(clock.time_for(kDay), kRight + kYear + kDay);
  EXPECT_EQ(clock.time_for(kDay + 1), kRight + kSecond + kDay);
  // Back again: everything looks younger, and nothing goes too early.
  clock.look(alone, kRight + 2 * kDay, 2 * kDay);
  EXPECT_EQ(clock.time_for(kDay), kRight + 2 * kDay);
}

}  // namespace
}  // namespace sluice::upkeep::cluster_clock_test
