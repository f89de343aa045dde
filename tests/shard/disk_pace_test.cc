// engine/shard/cluster/disk_pace.h: whose disks the time-outs of a group follow, and when the own
// disk is slow or hung.
#include "engine/shard/cluster/disk_pace.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace sluice::shard::disk_pace_test {
namespace {

using raft::Flushes;
constexpr std::uint64_t kMs = 1'000'000;

/// Node 1 of three. A tick is 10 ms.
class DiskPaceTest : public testing::Test {
 protected:
  DiskPaceTest() {
    hear(2, {});
    hear(3, {});
  }
  void hear(std::uint32_t peer, DiskPace::Times times) { pace_.hear(NodeId(peer), {}, times); }
  void look(const storage::DiskTimes& times, std::uint64_t blocked_ticks = 0) {
    pace_.look(times, /*is_blocked=*/blocked_ticks != 0, /*is_full=*/false, blocked_ticks);
  }
  [[nodiscard]] Flushes flushes() const { return pace_.of(GroupId(0), members_); }

  DiskPace pace_{{.self = NodeId(1), .tick_ms = 10, .election_ms = 500}};
  raft::Configuration members_{.voters = {NodeId(1), NodeId(2), NodeId(3)}};
};

TEST_F(DiskPaceTest, FastDisksHaveNoTimes) {
  look({.flush_ns = 125 * kMs, .wait_ns = 125 * kMs});
  EXPECT_FALSE(pace_.has_times());
  hear(2, {.flush_ms = 800});
  EXPECT_TRUE(pace_.has_times());
  hear(2, {});
  EXPECT_FALSE(pace_.has_times());
}

TEST_F(DiskPaceTest, TimeOutsFollowTheFastestMajority) {
  look({.flush_ns = 3000 * kMs});
  EXPECT_EQ(flushes(), (Flushes{0, 300}));
  hear(2, {.flush_ms = 800});
  EXPECT_EQ(flushes(), (Flushes{80, 300}));
  hear(4, {.flush_ms = 9000});
  EXPECT_EQ(flushes(), (Flushes{80, 300})) << "it has no vote";
  hear(2, {.flush_ms = 600'000});
  hear(3, {.flush_ms = 600'000});
  EXPECT_EQ(flushes(), (Flushes{1000, 1000}));
}

TEST_F(DiskPaceTest, AnOperationInFlightCountsOnlyIfAMajorityWaits) {
  look({.wait_ns = 60'000 * kMs});
  EXPECT_EQ(flushes(), Flushes{});
  hear(2, {.wait_ms = 20'000});
  EXPECT_EQ(flushes().majority_ticks, 2000u);
}

TEST_F(DiskPaceTest, AVoterThatIsNotConnectedMayDoBetterButDoesNotHelp) {
  pace_.on_link_down(NodeId(3), {});
  hear(2, {.wait_ms = 20'000});
  EXPECT_EQ(flushes(), Flushes{});
  hear(2, {.flush_ms = 3000});
  EXPECT_EQ(flushes().majority_ticks, 300u);
  pace_.on_link_down(NodeId(2), {});
  EXPECT_FALSE(pace_.has_times());
}

TEST_F(DiskPaceTest, AJointConfigurationWaitsForBothSets) {
  members_.outgoing = {NodeId(1), NodeId(4), NodeId(5)};
  hear(4, {.flush_ms = 800});
  hear(5, {.flush_ms = 900});
  EXPECT_EQ(flushes(), (Flushes{80, 90}));
}

TEST_F(DiskPaceTest, EachShardOfAPeerHasItsOwnTimes) {
  look({.flush_ns = 800 * kMs});
  pace_.on_link_down(NodeId(2), {});
  pace_.hear(NodeId(2), {ShardId(0), 2}, {});
  pace_.hear(NodeId(2), {ShardId(1), 2}, {.flush_ms = 800});
  EXPECT_EQ(pace_.of(GroupId(0), members_).majority_ticks, 0u);
  EXPECT_EQ(pace_.of(GroupId(1), members_).majority_ticks, 80u);
}

TEST_F(DiskPaceTest, ASlowDiskIsNotHungButCanHang) {
  look({.flush_ns = 1 * kMs}, 149);
  EXPECT_FALSE(pace_.is_hung());
  look({.flush_ns = 1 * kMs}, 1);
  EXPECT_TRUE(pace_.is_hung());
  look({.flush_ns = 3000 * kMs});
  look({.flush_ns = 3000 * kMs}, 600);
  EXPECT_EQ(pace_.overdue_ticks(), 0u);
  look({.flush_ns = 3000 * kMs}, 150);
  EXPECT_TRUE(pace_.is_hung());
}

TEST_F(DiskPaceTest, AStallExcusesNothingInAGroupWhoseMajorityIsFast) {
  look({.flush_ns = 8000 * kMs}, 100);
  EXPECT_EQ(pace_.overdue_ticks(flushes()), 100u);
  hear(2, {.flush_ms = 8000});
  EXPECT_EQ(pace_.overdue_ticks(flushes()), 0u);
}

TEST_F(DiskPaceTest, ADiskIsSlowFrom250MsUntilItIsTwiceAsFast) {
  look({.flush_ns = 3000 * kMs, .write_ns = 249 * kMs});
  EXPECT_FALSE(pace_.is_slow());
  look({.write_ns = 250 * kMs});
  look({.write_ns = 125 * kMs});
  EXPECT_TRUE(pace_.is_slow());
  look({.write_ns = 124 * kMs});
  EXPECT_FALSE(pace_.is_slow());
}

}  // namespace
}  // namespace sluice::shard::disk_pace_test
