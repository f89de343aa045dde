// Time-outs that wait for disks follow the flushes of a majority (README.md, "Slow disks").
#include <gtest/gtest.h>

#include <cstdint>

#include "tests/raft/lab.h"
#include "tests/raft/test_node.h"

namespace sluice::raft::slow_disk_test {
namespace {

constexpr std::uint32_t kFlush = 6 * kTicksMin;
constexpr Conditions kAllSlow{.flushes = {kFlush, kFlush}};

/// Ticks until the node asks for pre-votes.
std::uint32_t ticks_until_campaign(Raft& raft) {
  raft.outbox().clear();
  std::uint32_t ticks = 0;
  for (; raft.outbox().vote_requests.empty() && ticks < 100 * kFlush; ++ticks) raft.tick();
  return ticks;
}

class RaftSlowDisks : public testing::Test {
 protected:
  RaftSlowDisks() {
    for (std::uint32_t id = 1; id <= 3; ++id) lab_.at(id).on_conditions(kAllSlow);
  }
  [[nodiscard]] bool leads() { return lab_.at(leader_).role() == Role::kLeader; }

  Lab lab_{3};
  std::uint32_t leader_ = lab_.elect();
};

TEST_F(RaftSlowDisks, S23_ALeaderStepsDownOnlyIfAMajorityIsMuchFasterThanItsDisk) {
  lab_.stall(leader_);
  lab_.propose(leader_);
  lab_.run(4 * kFlush - 1);
  EXPECT_TRUE(leads());
  lab_.run(1);
  EXPECT_FALSE(leads());
}

TEST_F(RaftSlowDisks, S23_ALeaderWaitsForTheDisksOfItsFollowers) {
  lab_.stall(lab_.follower(0));
  lab_.stall(lab_.follower(1));
  lab_.propose(leader_);
  lab_.run(8 * kFlush - 1);
  EXPECT_TRUE(leads());
  lab_.run(1);
  EXPECT_FALSE(leads());
}

TEST_F(RaftSlowDisks, OneSlowVoterDoesNotKeepALeaderWhoseDiskHangs) {
  lab_.at(leader_).on_conditions({.flushes = {.majority_ticks = 0, .slowest_ticks = kFlush}});
  lab_.stall(leader_);
  lab_.propose(leader_);
  lab_.run(2 * kTicksMin);
  EXPECT_FALSE(leads());
}

TEST_F(RaftSlowDisks, ASilentLeaderGetsNoMoreTimeOnSlowDisks) {
  lab_.stop(leader_);
  EXPECT_TRUE(lab_.run_until([&] { return lab_.leader() != 0; }, 2 * kTicksMin));
}

TEST_F(RaftSlowDisks, ATransferWaitsForTheDiskOfItsTarget) {
  const std::uint32_t target = lab_.follower();
  lab_.run(kTicksMin);
  lab_.stall(target);
  lab_.propose(leader_);
  ASSERT_TRUE(lab_.at(leader_).transfer_leadership(NodeId(target)));
  lab_.run(2 * kFlush);
  lab_.unstall(target);
  lab_.run(2);
  EXPECT_EQ(lab_.leader(), target);
}

TEST_F(RaftSlowDisks, HeartbeatsBehindFramesThatWaitForTheDiskAreAwaitedForSomeFlushes) {
  const std::uint32_t follower = lab_.follower();
  lab_.isolate(follower);
  for (std::uint32_t i = 0; i < 8 * kFlush; ++i) {
    lab_.at(follower).on_arriving_from(NodeId(leader_));
    lab_.tick();
  }
  EXPECT_EQ(lab_.at(follower).leader(), NodeId(leader_));
}

TEST(RaftSlowElection, ACandidateWaitsForVotesThatAreBeingWritten) {
  Raft raft = make_follower(3, 1, {1});
  raft.on_conditions(kAllSlow);
  make_candidate(raft, 3);
  const std::uint32_t ticks = ticks_until_campaign(raft);
  EXPECT_GE(ticks, 4 * kFlush);
  EXPECT_LT(ticks, 8 * kFlush);
}

TEST(RaftSlowElection, AVoterGivesItsCandidateTheSameTime) {
  Raft raft = make_follower(3, 1, {1});
  raft.on_conditions(kAllSlow);
  ask(raft, {.term = 2, .last_index = 1, .last_term = 1, .from = 3});
  hard_state_durable(raft);
  EXPECT_GE(ticks_until_campaign(raft), 4 * kFlush);
}

TEST(RaftSlowElection, TheWaitEndsWhenTheDisksAreFastAgain) {
  Raft raft = make_follower(3, 1, {1});
  raft.on_conditions(kAllSlow);
  make_candidate(raft, 3);
  tick(raft, kFlush);
  raft.on_conditions({});
  EXPECT_EQ(ticks_until_campaign(raft), 1u);
}

TEST(RaftSlowElection, FromTheThirdElectionOnTheTimeDoublesUpToThatOfTheSlowestVoter) {
  Raft raft = make_follower(3, 1, {1});
  raft.on_conditions({.flushes = {.majority_ticks = 0, .slowest_ticks = kFlush}});
  make_candidate(raft, 3);
  for (const std::uint32_t timeouts : {1u, 1u, 2u, 4u, 8u, 16u, 24u, 24u, 24u}) {
    const std::uint32_t ticks = ticks_until_campaign(raft);
    EXPECT_GE(ticks, timeouts * kTicksMin);
    EXPECT_LT(ticks, 2 * timeouts * kTicksMin);
    grant(raft, 2, /*pre_vote=*/true);
    hard_state_durable(raft);
  }
}

}  // namespace
}  // namespace sluice::raft::slow_disk_test
