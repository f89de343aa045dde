// Elections after a report that the leader's process has ended (engine/raft/succession.cc).
#include "tests/raft/lab.h"

namespace sluice::raft {
namespace {

/// Node 1 of three, which has just heard its leader, node 2.
Raft follower_of_two(std::uint32_t self = 1) {
  Raft raft(options_for(3, self), {Term(5), kNoNode}, LogView());
  append(raft, {.term = 5});
  take_outbox(raft);
  return raft;
}

/// Returns the ticks until the node asks for pre-votes.
std::uint32_t ticks_to_campaign(Raft& raft) {
  take_outbox(raft);
  std::uint32_t ticks = 0;
  for (; ticks < 2 * kTicksMin && raft.outbox().vote_requests.empty(); ++ticks) raft.tick();
  take_outbox(raft);
  return ticks;
}

TEST(RaftSuccession, TheFollowersOfAnEndedLeaderElectAnotherWithinAHeartbeat) {
  for (const std::uint32_t voters : {3u, 5u, 7u}) {
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
      SCOPED_TRACE(testing::Message() << voters << " voters, seed " << seed);
      Lab lab(voters, seed);
      const std::uint32_t old = lab.elect();
      const Term term = lab.at(old).term();
      lab.stop(old);
      for (std::uint32_t id = 1; id <= voters; ++id) {
        if (id != old) lab.at(id).on_node_gone(node(old));
      }
      ASSERT_TRUE(lab.run_until([&] { return lab.leader() != 0; }, kHeartbeatTicks));
      EXPECT_EQ(lab.at(lab.leader()).term(), term.next());
    }
  }
}

TEST(RaftSuccession, ANodeThatGrantsAPreVoteMakesWay) {
  Raft raft = follower_of_two(3);
  raft.on_node_gone(node(2));
  ticks_to_campaign(raft);
  ask(raft, {.term = 6, .pre_vote = true, .from = 1});
  grant(raft, 1, /*pre_vote=*/true);
  EXPECT_EQ(raft.term(), Term(5));
  EXPECT_GT(ticks_to_campaign(raft), kHeartbeatTicks);
}

TEST(RaftSuccession, S23_ANodeThatCannotWinDelaysAnotherOnlyOnce) {
  Raft raft = follower_of_two(3);
  raft.on_node_gone(node(2));
  for (std::uint32_t i = 0; i < 2 * kHeartbeatTicks && raft.role() == Role::kFollower; ++i) {
    ask(raft, {.term = 6, .pre_vote = true, .from = 1});
    raft.tick();
  }
  EXPECT_EQ(raft.role(), Role::kPreCandidate);
}

TEST(RaftSuccession, OnASlowLinkTheLowerNumberGrantsAndStillGoesOn) {
  Raft raft = follower_of_two(1);
  raft.on_node_gone(node(2));
  for (int attempt = 0; attempt < 4; ++attempt) ticks_to_campaign(raft);
  tick(raft, kHeartbeatTicks);
  ask(raft, {.term = 6, .pre_vote = true, .from = 3});
  ASSERT_TRUE(take_vote_reply(raft).value().granted);
  grant(raft, 3, /*pre_vote=*/true);
  EXPECT_EQ(raft.role(), Role::kCandidate);
}

TEST(RaftSuccession, AGroupAtRestElectsAsSoon) {
  Lab lab(3);
  const std::uint32_t old = lab.elect();
  const std::uint32_t a = lab.follower(0), b = lab.follower(1);
  lab.at(old).allow_rest();
  ASSERT_TRUE(lab.run_until([&] { return lab.at(a).at_rest() && lab.at(b).at_rest(); }));
  lab.stop(old);
  lab.at(a).on_node_gone(node(old));
  lab.at(b).on_node_gone(node(old));
  EXPECT_TRUE(lab.run_until([&] { return lab.leader() != 0; }, kHeartbeatTicks));
}

TEST(RaftSuccession, TheNodeWithTheLongerLogAsksAgainUntilTheOtherKnowsToo) {
  Lab lab(3);
  const std::uint32_t old = lab.elect();
  const std::uint32_t ahead = lab.follower(1), behind = lab.follower(0);
  lab.cut(old, behind);
  ASSERT_TRUE(lab.propose(old));
  lab.stop(old);
  lab.at(ahead).on_node_gone(node(old));
  lab.run(kHeartbeatTicks);
  ASSERT_EQ(lab.leader(), 0u);
  lab.at(behind).on_node_gone(node(old));
  lab.run(2 * kHeartbeatTicks);
  EXPECT_EQ(lab.leader(), ahead);
}

TEST(RaftSuccession, S15_AWrongReportOnAMinorityDisturbsNobody) {
  Lab lab(3);
  const std::uint32_t leader = lab.elect();
  const Term term = lab.at(leader).term();
  const std::uint32_t misled = lab.follower();
  for (std::uint32_t i = 0; i < 10 * kTicksMin; ++i) {
    lab.at(misled).on_node_gone(node(leader));
    lab.tick();
  }
  EXPECT_EQ(lab.leader(), leader);
  EXPECT_EQ(lab.at(misled).term(), term);
}

TEST(RaftSuccession, AReportOfAnotherNodeChangesNothing) {
  Raft raft = follower_of_two();
  raft.on_node_gone(node(3));
  EXPECT_EQ(raft.leader(), node(2));
  EXPECT_GE(ticks_to_campaign(raft), kTicksMin);
}

TEST(RaftSuccession, AWordFromTheLeaderEndsTheHurry) {
  Raft raft = follower_of_two();
  raft.on_node_gone(node(2));
  append(raft, {.term = 5});
  EXPECT_GE(ticks_to_campaign(raft), kTicksMin);
}

TEST(RaftSuccession, ACandidateAndThoseWhoHearOfItsTermWaitTheNormalTime) {
  Raft candidate = follower_of_two();
  candidate.on_node_gone(node(2));
  ASSERT_LE(ticks_to_campaign(candidate), kHeartbeatTicks);
  grant(candidate, 3, /*pre_vote=*/true);
  hard_state_durable(candidate);
  EXPECT_GE(ticks_to_campaign(candidate), kTicksMin);

  Raft other = follower_of_two();
  other.on_node_gone(node(2));
  other.step(node(3), VoteReply{.term = Term(6), .pre_vote = true});
  hard_state_durable(other);
  EXPECT_GE(ticks_to_campaign(other), kTicksMin);
}

TEST(RaftSuccession, WithoutAMajorityThePausesGrowToTheNormalOnes) {
  Raft raft = follower_of_two();
  raft.on_node_gone(node(2));
  std::uint32_t attempts = 0;
  for (std::uint32_t ticks = 0; ticks < 2 * kTicksMin; ++attempts) ticks += ticks_to_campaign(raft);
  EXPECT_LE(attempts, 8u);
  EXPECT_GE(ticks_to_campaign(raft), kTicksMin);
}

TEST(RaftSuccession, OfTwoThatAskAtOnceTheBetterLogOrTheLowerNumberGoesOn) {
  const auto grants = [](std::uint32_t self, const Ask& request) {
    Raft raft = follower_of_two(self);
    raft.on_node_gone(node(2));
    ticks_to_campaign(raft);
    ask(raft, request);
    return take_vote_reply(raft).value().granted;
  };
  EXPECT_FALSE(grants(1, {.term = 6, .pre_vote = true, .from = 3}));
  EXPECT_TRUE(grants(3, {.term = 6, .pre_vote = true, .from = 1}));
  EXPECT_TRUE(grants(1, {.term = 6, .last_index = 1, .last_term = 5, .pre_vote = true, .from = 3}));
}

}  // namespace
}  // namespace sluice::raft
