// Nodes whose disk has lost the end of the log, and perhaps the newest term and vote.
#include "tests/raft/lab.h"

namespace sluice::raft {
namespace {

Raft make_lost(HardState state, std::initializer_list<std::uint64_t> terms) {
  Options options = options_for(3);
  options.lost = true;
  return Raft(options, state, log_of(terms));
}

bool grants_vote(Raft& raft, const Ask& request) {
  ask(raft, request);
  hard_state_durable(raft);
  return take_vote_reply(raft).value().granted;
}

TEST(RaftLost, ItTakesNoMessageBeforeItKnowsTheTermsOfTheOthers) {
  Raft raft = make_lost({Term(1), kNoNode}, {1});
  EXPECT_FALSE(
      append(raft, {.term = 1, .prev_index = 1, .prev_term = 1, .commit_index = 1}, {1}).accepted);
  EXPECT_FALSE(raft.step(node(2), LogStart{Term(2), Index(5), Term(2)}));
  ask(raft, {.term = 3, .last_index = 9, .last_term = 2});
  raft.step(node(2), VoteReply{.term = Term(4)});
  raft.step(node(2), AppendReply{.term = Term(4)});
  raft.step(node(2), Control{.kind = Control::Kind::kTimeoutNow, .term = Term(1)});
  tick(raft, 4 * kTicksMin);
  const Outbox outbox = take_outbox(raft);
  EXPECT_TRUE(outbox.vote_requests.empty() && outbox.vote_replies.empty());
  EXPECT_TRUE(outbox.append_replies.empty() && outbox.controls.empty());
  EXPECT_EQ(raft.hard_state(), (HardState{Term(1), kNoNode}));
  EXPECT_EQ(raft.commit_index(), Index(0));
  EXPECT_TRUE(raft.awaits_term_bound());
}

TEST(RaftLost, ItFollowsNoLeaderBelowTheBound) {
  Raft raft = make_lost({Term(1), kNoNode}, {1});
  raft.on_term_bound(Term(3));
  EXPECT_FALSE(append(raft, {.term = 2, .prev_index = 1, .prev_term = 1}, {2}).accepted);
  EXPECT_TRUE(append(raft, {.term = 3, .prev_index = 1, .prev_term = 1}, {3}).accepted);
}

TEST(RaftLost, ItsVoteInTheTermOfTheBoundIsSpentAlsoAfterARestart) {
  for (const std::uint64_t known : {1u, 3u}) {
    Raft raft = make_lost({Term(known), kNoNode}, {1});
    raft.on_term_bound(Term(3));
    EXPECT_TRUE(take_outbox(raft).hard_state_changed);
    Raft again(options_for(3), raft.hard_state(), log_of({1}));
    tick(again, kTicksMin);
    EXPECT_FALSE(grants_vote(again, {.term = 3, .last_index = 9, .last_term = 2}));
    EXPECT_TRUE(grants_vote(again, {.term = 4, .last_index = 9, .last_term = 2}));
  }
}

TEST(RaftLost, ALowerOrASecondBoundChangesNothing) {
  const HardState state{Term(5), node(2)};
  Raft raft = make_lost(state, {1});
  raft.on_term_bound(Term(3));
  raft.on_term_bound(Term(9));
  EXPECT_EQ(raft.hard_state(), state);
  EXPECT_FALSE(raft.awaits_term_bound());
}

TEST(RaftLost, ItNeitherVotesNorCampaignsUntilALeaderHasGivenItAllThatIsCommitted) {
  Raft raft = make_lost({Term(1), kNoNode}, {1});
  raft.on_term_bound(Term(1));
  append(raft, {.term = 1, .prev_index = 1, .prev_term = 1, .commit_index = 2});
  raft.step(node(2), Control{.kind = Control::Kind::kTimeoutNow, .term = Term(1)});
  tick(raft, 4 * kTicksMin);
  EXPECT_TRUE(take_outbox(raft).vote_requests.empty());
  EXPECT_FALSE(grants_vote(raft, {.term = 2, .last_index = 9, .last_term = 1, .pre_vote = true}));
  EXPECT_FALSE(grants_vote(raft, {.term = 2, .last_index = 9, .last_term = 1}));

  append(raft, {.term = 2, .prev_index = 1, .prev_term = 1, .commit_index = 3}, {1, 2});
  EXPECT_TRUE(raft.abstains()) << "not durable here";
  log_durable(raft);
  EXPECT_FALSE(raft.abstains());
  time_out(raft);
  EXPECT_TRUE(grants_vote(raft, {.term = 3, .last_index = 3, .last_term = 2}));
}

TEST(RaftLost, OneOfThreeIsCaughtUpAndVotesAgain) {
  Lab lab(3);
  const std::uint32_t leader = lab.elect(), lost = lab.follower();
  ASSERT_TRUE(lab.propose(leader));
  lab.start(lost, {}, LogView(), /*lost=*/true);
  lab.at(lost).on_term_bound(lab.at(leader).term());
  ASSERT_TRUE(lab.run_until([&] { return !lab.at(lost).abstains(); }));
  EXPECT_EQ(terms_of(lab.at(lost).log()), terms_of(lab.at(leader).log()));
  lab.stop(leader);
  EXPECT_NE(lab.elect(), 0u);
}

TEST(RaftLost, TwoOfThreeThatAbstainGiveNoLeader) {
  Lab lab(3);
  const std::uint32_t leader = lab.elect(), follower = lab.follower();
  const Term term = lab.at(leader).term();
  for (const std::uint32_t id : {leader, follower}) {
    lab.start(id, {}, LogView(), /*lost=*/true);
    lab.at(id).on_term_bound(term);
  }
  EXPECT_FALSE(lab.run_until([&] { return lab.leader() != 0; }));
}

}  // namespace
}  // namespace sluice::raft
