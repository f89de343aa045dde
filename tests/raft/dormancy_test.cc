// Groups that rest without a leader (engine/raft/dormancy.cc).
#include <algorithm>
#include <set>

#include "tests/raft/lab.h"

namespace sluice::raft {
namespace {

/// Three nodes at rest, which need no leader. It reports the end of a process as a shard does.
class RaftDormancy : public ::testing::Test {
 protected:
  RaftDormancy() {
    for (const std::uint32_t id : running_) lab_.at(id).allow_rest();
    old_ = lab_.elect();
    first_ = lab_.follower(0);
    second_ = lab_.follower(1);
    lab_.propose(old_);
    EXPECT_TRUE(lab_.run_until([this] { return all(&Raft::at_rest); }));
    for (const std::uint32_t id : running_) lab_.at(id).allow_dormancy(true);
    state_ = lab_.at(old_).hard_state();
    log_ = lab_.at(old_).log();
  }

  bool all(bool (Raft::*holds)() const) {
    return std::ranges::all_of(running_, [&](std::uint32_t id) { return (lab_.at(id).*holds)(); });
  }
  void kill(std::uint32_t id) {
    lab_.stop(id);
    running_.erase(id);
    for (const std::uint32_t other : running_) {
      lab_.at(other).on_link_down(node(id));
      lab_.at(other).on_node_gone(node(id));
    }
  }
  void start(std::uint32_t id, const LogView& log, bool lost = false) {
    lab_.start(id, state_, log, lost);
    running_.insert(id);
    lab_.at(id).allow_rest();
    lab_.at(id).allow_dormancy(true);
  }
  bool becomes_dormant() {
    lab_.tick();
    return lab_.run_until([this] { return all(&Raft::is_dormant); }, kTicksMin / 2);
  }
  bool elects_within(std::uint32_t ticks) {
    return lab_.run_until([this] { return lab_.leader() != 0; }, ticks);
  }
  void lose_leader() {
    kill(old_);
    ASSERT_TRUE(becomes_dormant());
  }

  Lab lab_{3};
  std::set<std::uint32_t> running_{1, 2, 3};
  std::uint32_t old_ = 0, first_ = 0, second_ = 0;
  HardState state_;
  LogView log_;
};

TEST_F(RaftDormancy, NobodyReplacesALeaderThatNobodyNeeds) {
  lose_leader();
  for (std::uint32_t i = 0; i < 10 * kTicksMin; ++i) EXPECT_EQ(lab_.tick(), 0u);
  EXPECT_EQ(lab_.at(first_).term(), state_.term);
  EXPECT_TRUE(all(&Raft::is_available));
}

TEST_F(RaftDormancy, EachRestartedNodeHearsOfTheCommitAndNoEntryIsAdded) {
  for (const std::uint32_t id : {old_, first_, second_}) {
    kill(id);
    EXPECT_TRUE(becomes_dormant());
    start(id, log_);
    EXPECT_FALSE(lab_.at(id).is_available());
    ASSERT_TRUE(becomes_dormant());
    EXPECT_EQ(lab_.at(id).commit_index(), log_.last_index());
    EXPECT_EQ(lab_.at(id).log().last_index(), log_.last_index());
  }
}

TEST_F(RaftDormancy, AnEndThatNobodyKnowsAsCommittedNeedsALeader) {
  for (const std::uint32_t id : {1u, 2u, 3u}) kill(id);
  for (const std::uint32_t id : {1u, 2u, 3u}) start(id, log_);
  lab_.tick();
  for (const std::uint32_t id : running_) EXPECT_EQ(lab_.at(id).commit_index(), Index{});
  EXPECT_TRUE(elects_within(kTicksMin));
}

TEST_F(RaftDormancy, TheCommitOfAnotherEndSaysNothingAboutThisLog) {
  Raft raft = make_follower(3, 2, {1, 2, 2});
  raft.allow_dormancy(true);
  for (const auto& [term, index] : {std::pair(3u, 3u), std::pair(2u, 4u)}) {
    Raft asked = raft;
    asked.step(node(2),
               Control{Control::Kind::kRollCall, Term(term), Control::kIsCommitted, Index(index)});
    EXPECT_EQ(asked.commit_index(), Index{});
    EXPECT_EQ(take_controls(asked, Control::Kind::kElect).size(), 1u);
  }
}

TEST_F(RaftDormancy, AnEndOfAnOlderTermIsNotTheOneThatWasCommitted) {
  Raft raft = make_follower(3, 3, {1, 2});
  raft.allow_dormancy(true);
  raft.step(node(2), Control{Control::Kind::kRollCall, Term(3), Control::kIsCommitted, Index(2)});
  EXPECT_EQ(raft.commit_index(), Index{});
}

TEST_F(RaftDormancy, TheFirstRequestElectsWithoutATimeOut) {
  lose_leader();
  lab_.at(first_).allow_dormancy(false);
  lab_.settle();
  EXPECT_EQ(lab_.at(first_).role(), Role::kLeader);
}

TEST_F(RaftDormancy, ALinearizableReadElects) {
  lose_leader();
  const std::uint64_t question = lab_.at(first_).ask_read_index();
  EXPECT_TRUE(lab_.run_until([&] { return lab_.at(first_).reads_answered() >= question; }));
}

TEST_F(RaftDormancy, OneMemberThatNeedsALeaderIsEnough) {
  lab_.at(second_).allow_dormancy(false);
  kill(old_);
  EXPECT_TRUE(elects_within(kTicksMin));
}

TEST_F(RaftDormancy, AMemberThatCannotCampaignHasTheOthersElect) {
  lose_leader();
  start(old_, log_);
  ASSERT_TRUE(becomes_dormant());
  lab_.at(old_).doubt(/*abstain=*/true);
  lab_.at(old_).need_leader();
  EXPECT_TRUE(elects_within(kTicksMin));
}

TEST_F(RaftDormancy, AMemberThatCannotCampaignAsksAgain) {
  lose_leader();
  start(old_, log_);
  ASSERT_TRUE(becomes_dormant());
  lab_.isolate(old_);
  lab_.at(old_).doubt(/*abstain=*/true);
  lab_.at(old_).need_leader();
  lab_.settle();
  lab_.mend();
  EXPECT_TRUE(elects_within(3 * kTicksMin));
}

TEST_F(RaftDormancy, TheOnlyVoterKnowsThatItsEndIsCommitted) {
  Lab lab(1);
  lab.propose(lab.elect());
  const HardState state = lab.at(1).hard_state();
  const LogView log = lab.at(1).log();
  lab.start(1, state, log);
  lab.at(1).allow_dormancy(true);
  lab.run(2 * kTicksMin);
  EXPECT_TRUE(lab.at(1).is_dormant());
  EXPECT_EQ(lab.at(1).commit_index(), log.last_index());
  lab.at(1).need_leader();
  lab.tick();
  EXPECT_EQ(lab.leader(), 1u);
}

TEST_F(RaftDormancy, AReturningMemberIsAskedAndGetsWhatItLacks) {
  lose_leader();
  start(old_, LogView(), /*lost=*/true);
  lab_.at(old_).on_term_bound(state_.term);
  EXPECT_TRUE(lab_.run_until([&] { return !lab_.at(old_).unproven(); }, 2 * kTicksMin));
}

TEST_F(RaftDormancy, AnUnprovenMemberObjects) {
  lose_leader();
  start(old_, log_, /*lost=*/true);
  lab_.at(old_).on_term_bound(state_.term);
  EXPECT_TRUE(lab_.run_until([&] { return !lab_.at(old_).unproven(); }, 2 * kTicksMin));
}

TEST_F(RaftDormancy, AConnectedMemberThatNeverAnswersObjectsToo) {
  lose_leader();
  start(old_, log_);
  lab_.pause(old_);
  EXPECT_FALSE(elects_within(2 * kTicksMin));
  EXPECT_TRUE(elects_within(3 * kTicksMin));
}

TEST_F(RaftDormancy, WithoutAMajorityItIsUnavailableAndNeedsNoTicks) {
  lose_leader();
  kill(second_);
  EXPECT_FALSE(lab_.at(first_).is_dormant());
  EXPECT_FALSE(lab_.at(first_).is_available());
  EXPECT_TRUE(lab_.at(first_).depends_on_others());
  lab_.run(10 * kTicksMin);
  start(second_, log_);
  lab_.settle();
  lab_.at(second_).on_link_down(node(old_));
  EXPECT_TRUE(becomes_dormant());
}

TEST_F(RaftDormancy, ALeaderThatLivesAnswersARollCallWithItsHeartbeat) {
  kill(first_);
  start(first_, log_);
  EXPECT_TRUE(lab_.run_until([this] { return all(&Raft::at_rest); }));
  EXPECT_EQ(lab_.at(first_).leader(), node(old_));
  EXPECT_EQ(lab_.at(first_).term(), state_.term);
}

}  // namespace
}  // namespace sluice::raft
