// Groups without traffic send nothing (engine/raft/rest.cc).
#include "tests/raft/lab.h"

namespace sluice::raft {
namespace {

/// Three nodes, or more, whose groups may rest. Links are watched by hand: Lab::lose_node().
class RestingLab : public Lab {
 public:
  explicit RestingLab(std::uint32_t voters) : Lab(voters), count_(voters) {
    for (std::uint32_t id = 1; id <= voters; ++id) at(id).allow_rest();
  }
  [[nodiscard]] bool all_rest() {
    for (std::uint32_t id = 1; id <= count_; ++id) {
      if (!at(id).at_rest()) return false;
    }
    return true;
  }
  std::uint32_t rest() {
    const std::uint32_t leader = elect();
    EXPECT_TRUE(run_until([this] { return all_rest(); }));
    return leader;
  }

 private:
  std::uint32_t count_;
};

TEST(RaftRest, WithoutTrafficNobodySaysAnything) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  for (std::uint32_t i = 0; i < 10 * kTicksMin; ++i) EXPECT_EQ(lab.tick(), 0u);
  EXPECT_EQ(lab.leader(), leader);
}

TEST(RaftRest, AnEntryWakesAllAndIsCommittedAtOnce) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  const Index committed = lab.at(leader).commit_index();
  ASSERT_TRUE(lab.propose(leader));
  EXPECT_EQ(lab.at(leader).commit_index(), committed.next());
  EXPECT_FALSE(lab.at(lab.follower()).at_rest());
  EXPECT_TRUE(lab.run_until([&] { return lab.all_rest(); }));
  EXPECT_EQ(lab.leader(), leader);
  EXPECT_EQ(lab.at(lab.follower()).commit_index(), committed.next());
}

TEST(RaftRest, FollowersOfASilentNodeElectAnother) {
  RestingLab lab(3);
  const std::uint32_t old = lab.rest();
  lab.stop(old);
  lab.run(kTicksMin);
  EXPECT_EQ(lab.leader(), 0u) << "the silence of the node was not reported yet";
  for (std::uint32_t id = 1; id <= 3; ++id) {
    if (id != old) lab.at(id).on_node_silent(NodeId(old), kTicksMin);
  }
  EXPECT_TRUE(lab.run_until([&] { return lab.leader() != 0; }, kTicksMin + 5))
      << "the silence counts for the time-out";
}

// The counterexample to heartbeats of nodes in place of groups: the old leader's node lives again,
// its beats are answered, and it believes that it leads.
TEST(RaftRest, ALeaderThatWasReplacedWhileItStoodStillLearnsIt) {
  RestingLab lab(3);
  const std::uint32_t old = lab.rest();
  lab.pause(old);
  for (std::uint32_t id = 1; id <= 3; ++id) {
    if (id != old) lab.at(id).on_node_silent(NodeId(old), kTicksMin);
  }
  ASSERT_TRUE(lab.run_until([&] { return lab.leader() != old; }));
  lab.resume(old);
  lab.settle();
  EXPECT_NE(lab.at(old).role(), Role::kLeader);
}

TEST(RaftRest, AFollowerThatWakesByItselfWakesTheLeader) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  const std::uint32_t follower = lab.follower();
  lab.at(follower).on_node_silent(NodeId(leader), kTicksMin / 2);
  lab.settle();
  EXPECT_FALSE(lab.at(leader).at_rest());
  const Term term = lab.at(leader).term();
  EXPECT_TRUE(lab.run_until([&] { return lab.all_rest(); }));
  EXPECT_EQ(lab.at(leader).term(), term) << "nobody was replaced";
}

// Its disk hangs, and it never campaigns. The followers must not take its node's life for that of
// their leader.
TEST(RaftRest, ALeaderThatGivesUpTellsWhoRests) {
  RestingLab lab(5);
  const std::uint32_t old = lab.rest();
  lab.stall(old);
  lab.at(old).on_conditions({.storage_blocked = true});
  EXPECT_TRUE(lab.run_until([&] { return lab.leader() != 0 && lab.leader() != old; }, 2000));
}

// It says nothing more as a leader, and on a hung disk it never campaigns.
TEST(RaftRest, ALeaderThatIsDeposedAtRestTellsWhoRests) {
  RestingLab lab(5);
  const std::uint32_t old = lab.rest();
  lab.stall(old);
  // Of a node that campaigned while it reached nobody. Its log is too old to win.
  lab.at(old).step(NodeId(lab.follower()),
                   AppendReply{.term = lab.at(old).term().next(), .rejected = true});
  EXPECT_EQ(lab.at(old).role(), Role::kFollower);
  lab.at(old).on_conditions({.storage_blocked = true});
  EXPECT_TRUE(lab.run_until([&] { return lab.leader() != 0; }, 2000));
}

TEST(RaftRest, ALostNodeKeepsNobodyAwakeAndIsBroughtUpToDateWhenItComesBack) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  const std::uint32_t lost = lab.follower(0);
  const std::uint32_t other = lab.follower(1);
  lab.stop(lost);
  lab.at(leader).on_link_down(NodeId(lost));
  ASSERT_TRUE(lab.propose(leader));
  EXPECT_TRUE(lab.run_until([&] { return lab.at(leader).at_rest() && lab.at(other).at_rest(); }));
  lab.start(lost, {}, LogView());
  lab.at(lost).allow_rest();
  bool campaigned = false;
  EXPECT_TRUE(lab.run_until([&] {
    campaigned |= lab.at(lost).role() != Role::kFollower;
    return lab.all_rest();
  }));
  EXPECT_FALSE(campaigned) << "the leader woke too late";
  EXPECT_EQ(lab.at(lost).commit_index(), lab.at(leader).commit_index());
}

/// Two voters and a learner, which lacks the last entry and has to wait for it.
class RaftRestWithALearner : public testing::Test {
 protected:
  void SetUp() override {
    leader_ = lab_.rest();
    voter_ = lab_.follower(0);
    learner_ = lab_.follower(1);
    ASSERT_TRUE(
        lab_.at(leader_).change_members({NodeId(leader_), NodeId(voter_)}, {NodeId(learner_)}, 1));
    lab_.settle();
    ASSERT_TRUE(rests());
    lab_.delay_entries_for(learner_);
    ASSERT_TRUE(lab_.propose(leader_));
  }
  bool rests() {
    return lab_.run_until([this] { return lab_.all_rest(); });
  }
  bool learner_has_all() {
    return lab_.at(learner_).commit_index() == lab_.at(leader_).commit_index();
  }

  RestingLab lab_{3};
  std::uint32_t leader_ = 0, voter_ = 0, learner_ = 0;
};

TEST_F(RaftRestWithALearner, AllRestUntilItsEntriesLeave) {
  ASSERT_TRUE(rests());
  EXPECT_FALSE(learner_has_all());
  for (std::uint32_t i = 0; i < 10 * kTicksMin; ++i) EXPECT_EQ(lab_.tick(), 0u);
  EXPECT_EQ(lab_.at(learner_).leader(), NodeId(leader_));
  lab_.delay_entries_for(0);
  lab_.settle();
  EXPECT_TRUE(learner_has_all());
  EXPECT_TRUE(rests());
}

TEST_F(RaftRestWithALearner, EntriesThatAreLostGoAgain) {
  ASSERT_TRUE(rests());
  lab_.cut(leader_, learner_);
  lab_.delay_entries_for(0);
  lab_.settle();
  lab_.mend();
  EXPECT_TRUE(lab_.run_until([this] { return learner_has_all(); }));
}

TEST_F(RaftRestWithALearner, AVoterThatWaitsKeepsTheGroupAwake) {
  lab_.delay_entries_for(0);
  ASSERT_TRUE(lab_.at(leader_).change_members({NodeId(1), NodeId(2), NodeId(3)}, {}, 2));
  lab_.settle();
  ASSERT_TRUE(rests());
  lab_.delay_entries_for(learner_);
  ASSERT_TRUE(lab_.propose(leader_));
  EXPECT_FALSE(rests());
}

TEST(RaftRest, ALeaderWithoutAMajorityDoesNotRest) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  for (const std::uint32_t id : {lab.follower(0), lab.follower(1)}) {
    lab.stop(id);
    lab.at(leader).on_link_down(NodeId(id));
  }
  EXPECT_TRUE(lab.run_until([&] { return lab.at(leader).role() != Role::kLeader; }));
}

TEST(RaftRest, LinearizableReadsWakeNobody) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  const std::uint32_t follower = lab.follower();
  for (const std::uint32_t id : {leader, follower}) {
    const std::uint64_t question = lab.at(id).ask_read_index();
    lab.settle();
    EXPECT_GE(lab.at(id).reads_answered(), question);
    EXPECT_EQ(lab.at(id).read_index(), lab.at(leader).commit_index());
  }
  EXPECT_TRUE(lab.all_rest());
}

TEST(RaftRest, AReadIndexThatNobodyConfirmsEndsTheRest) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  lab.isolate(leader);
  const std::uint64_t question = lab.at(leader).ask_read_index();
  EXPECT_TRUE(lab.run_until([&] { return lab.at(leader).role() != Role::kLeader; }))
      << "it hears no majority";
  EXPECT_LT(lab.at(leader).reads_answered(), question);
}

// A majority cannot elect while the others take the node's life for that of a leader.
TEST(RaftRest, AnElectionWakesWhoRests) {
  RestingLab lab(5);
  const std::uint32_t leader = lab.rest();
  const std::uint32_t cut_off = lab.follower(0);
  lab.cut(leader, cut_off);
  lab.at(cut_off).on_node_silent(NodeId(leader), kTicksMin);
  EXPECT_TRUE(lab.run_until([&] { return !lab.at(lab.follower(1)).at_rest(); }));
  lab.mend();
  EXPECT_TRUE(lab.run_until([&] { return lab.all_rest(); }, 2000));
}

TEST(RaftRest, TheLeadershipCanBeHandedOver) {
  RestingLab lab(3);
  const std::uint32_t old = lab.rest();
  const std::uint32_t follower = lab.follower();
  lab.at(follower).ask_leadership();
  lab.settle();
  EXPECT_EQ(lab.leader(), follower);
  EXPECT_TRUE(lab.run_until([&] { return lab.all_rest(); }));
  EXPECT_EQ(lab.at(old).leader(), NodeId(follower));
}

// Its answer must not pass for one to a probe: the follower would count for nothing until it was
// sent again what it has.
TEST(RaftRest, AFollowerThatWakesHasLostNothing) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  const std::uint32_t follower = lab.follower();
  lab.at(leader).on_link_down(NodeId(follower));
  lab.at(leader).on_link_up(NodeId(follower));
  lab.at(follower).on_node_silent(NodeId(leader), kTicksMin);
  lab.settle();
  const Progress* const progress = lab.at(leader).progress(NodeId(follower));
  EXPECT_FALSE(progress->regressed());
  EXPECT_EQ(progress->counted_index(), lab.at(leader).log().last_index());
}

// At rest no time passes, so the leader would remember for ever that somebody declined.
TEST(RaftRest, WhoDeclinedOnceCanTakeOverLater) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  const NodeId follower(lab.follower());
  lab.at(leader).step(follower,
                      Control{.kind = Control::Kind::kDecline, .term = lab.at(leader).term()});
  ASSERT_TRUE(lab.propose(leader));
  ASSERT_TRUE(lab.run_until([&] { return lab.all_rest(); }));
  EXPECT_TRUE(lab.at(leader).transfer_leadership(follower));
  lab.settle();
  EXPECT_EQ(lab.leader(), follower.value());
}

TEST(RaftRest, ADiskThatIsSlowForAMomentKeepsNobodyAwake) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.elect();
  EXPECT_TRUE(lab.run_until([&, tick = 0]() mutable {
    lab.at(leader).on_conditions({.storage_blocked = ++tick % 5 == 0});
    return lab.all_rest();
  }));
}

// --- among many groups
// -----------------------------------------------------------------------------

TEST(RaftRest, AmongManyGroupsOneMessageTellsOfTheCommitAndEndsTheTicks) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  lab.at(leader).on_conditions({.many_groups = true});
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(lab.propose(leader));
    EXPECT_EQ(lab.tick(), 2u) << "one for each follower, and no answer";
    EXPECT_TRUE(lab.all_rest());
    EXPECT_EQ(lab.at(lab.follower()).commit_index(), lab.at(leader).log().last_index());
  }
}

TEST(RaftRest, NoEarlyRestBeforeEachFollowerHasAcknowledged) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  lab.at(leader).on_conditions({.many_groups = true});
  const std::uint32_t slow = lab.follower();
  lab.stall(slow);
  ASSERT_TRUE(lab.propose(leader));
  lab.run(3);
  EXPECT_FALSE(lab.at(leader).at_rest());
  lab.unstall(slow);
  lab.settle();
  lab.tick();
  EXPECT_TRUE(lab.all_rest());
}

TEST(RaftRest, AFollowerThatRefusesAnEarlyRestGetsAHeartbeat) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  Raft& raft = lab.at(leader);
  raft.on_conditions({.many_groups = true});
  ASSERT_TRUE(lab.propose(leader));
  lab.tick();
  ASSERT_TRUE(raft.at_rest());
  const NodeId follower(lab.follower());
  const Index last = raft.log().last_index();
  raft.step(follower, AppendReply{.term = raft.term(),
                                  .rejected = true,
                                  .rejected_index = last,
                                  .hint_index = last,
                                  .hint_term = raft.term()});
  raft.tick();
  EXPECT_FALSE(raft.at_rest());
  EXPECT_TRUE(raft.append_due(follower));
}

TEST(RaftRest, ALeaderThatDiesAfterAnEarlyRestIsReplaced) {
  RestingLab lab(3);
  const std::uint32_t old = lab.rest();
  lab.at(old).on_conditions({.many_groups = true});
  ASSERT_TRUE(lab.propose(old));
  lab.tick();
  lab.stop(old);
  for (std::uint32_t id = 1; id <= 3; ++id) {
    if (id != old) lab.at(id).on_node_silent(NodeId(old), kTicksMin);
  }
  EXPECT_TRUE(lab.run_until([&] { return lab.leader() != 0; }, 2 * kTicksMin));
}

TEST(RaftRest, TicksAreSkippedOnlyAtTheStartOfASilence) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  ASSERT_TRUE(lab.propose(leader));
  for (Raft* const raft : {&lab.at(leader), &lab.at(lab.follower())}) {
    std::uint32_t skipped = 0;
    for (std::uint32_t tick = 0; tick < 2 * kTicksMin; ++tick) {
      skipped += raft->ticks_to_skip();
      raft->tick();
    }
    EXPECT_GT(skipped, 0u);
    EXPECT_LE(skipped, kTicksMin / 4);
  }
}

TEST(RaftRest, AFollowerThatComesFromItsRestSkipsLongerThanItsLeaderButOnce) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.rest();
  ASSERT_TRUE(lab.propose(leader));
  Raft& follower = lab.at(lab.follower());
  EXPECT_GT(follower.ticks_to_skip(), lab.at(leader).ticks_to_skip());
  // The second entry may have come at the very start of the skipped ticks.
  ASSERT_TRUE(lab.propose(leader));
  follower.tick();
  EXPECT_EQ(follower.ticks_to_skip(), 0u);
}

TEST(RaftRest, AFollowerThatWaitsForSomethingSkipsNoTick) {
  const auto skipped_after = [](auto&& fact) {
    RestingLab lab(3);
    const std::uint32_t leader = lab.rest();
    EXPECT_TRUE(lab.propose(leader));
    Raft& follower = lab.at(lab.follower());
    follower.tick();
    EXPECT_TRUE(lab.propose(leader));
    follower.tick();
    EXPECT_GT(follower.ticks_to_skip(), 0u);
    fact(follower, NodeId(leader));
    return follower.ticks_to_skip();
  };
  EXPECT_EQ(skipped_after([](Raft& raft, NodeId leader) { raft.on_node_gone(leader); }), 0u);
  EXPECT_EQ(skipped_after([](Raft& raft, NodeId leader) { raft.on_arriving_from(leader); }), 0u);
  EXPECT_EQ(skipped_after([](Raft& raft, NodeId) { (void)raft.ask_read_index(); }), 0u);
  EXPECT_EQ(
      skipped_after([](Raft& raft, NodeId) { raft.on_conditions({.storage_blocked = true}); }), 0u);
}

TEST(RaftRest, ACrowdedLeaderThatExpectsEntriesDoesNotRestBetweenThem) {
  RestingLab lab(3);
  const std::uint32_t leader = lab.elect();
  for (int i = 0; i < 10; ++i) {
    // It has seen a pause by the third round.
    lab.at(leader).on_conditions({.crowded = true, .many_groups = i >= 2});
    ASSERT_TRUE(lab.propose(leader));
    lab.tick();
    EXPECT_FALSE(lab.at(leader).at_rest());
  }
}

}  // namespace
}  // namespace sluice::raft
