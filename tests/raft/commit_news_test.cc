// When a leader tells its commit index in a request without entries.
#include "tests/raft/test_node.h"

namespace sluice::raft {
namespace {

class RaftCommitNews : public testing::Test {
 protected:
  static constexpr std::uint32_t kHeartbeat = 8;

  static Options options() {
    Options options = options_for(3);
    options.election_timeout_ticks_min = 20;
    options.heartbeat_ticks = kHeartbeat;
    return options;
  }

  void SetUp() override {
    for (const std::uint32_t id : {2u, 3u}) raft_.on_link_up(node(id));
    while (raft_.role() == Role::kFollower) raft_.tick();
    grant(raft_, 2, /*pre_vote=*/true);
    hard_state_durable(raft_);
    grant(raft_, 2, /*pre_vote=*/false);
    (void)raft_.propose_noop(kBytes);
    replicate();
  }

  void replicate() {
    for (const std::uint32_t id : {2u, 3u}) send_all(raft_, id);
    for (const std::uint32_t id : {2u, 3u}) accept(raft_, id, raft_.log().last_index());
    log_durable(raft_);
  }

  /// Commits an entry and pauses. Returns the tick in which node 2 heard of the commit, or 0.
  std::uint32_t commit_and_pause(std::uint32_t ticks) {
    propose(raft_);
    replicate();
    std::uint32_t told = 0;
    for (std::uint32_t i = 1; i <= ticks; ++i) {
      raft_.tick();
      if (send_all(raft_, 2) && told == 0) told = i;
    }
    return told;
  }

  Raft raft_{options(), {}, LogView()};
};

TEST_F(RaftCommitNews, LeavesWithTheNextTick) {
  for (int i = 0; i < 3; ++i) EXPECT_EQ(commit_and_pause(2), 1u);
}

TEST_F(RaftCommitNews, AmongManyGroupsTheNextEntriesCarryIt) {
  raft_.on_conditions({.crowded = true});
  EXPECT_EQ(commit_and_pause(2), 1u) << "no pause is known yet";
  EXPECT_EQ(commit_and_pause(2), 0u);
  EXPECT_EQ(commit_and_pause(2), 0u);
}

TEST_F(RaftCommitNews, LeavesWhenTheExpectedEntriesDoNotCome) {
  raft_.on_conditions({.crowded = true});
  commit_and_pause(1);
  EXPECT_EQ(commit_and_pause(kHeartbeat), 3u);
}

TEST_F(RaftCommitNews, AQuietGroupAmongManyDoesNotWait) {
  raft_.on_conditions({.crowded = true});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(commit_and_pause(kHeartbeat), 1u);
}

TEST_F(RaftCommitNews, LeavesAtOnceForEachIdleFollowerWithAStateMachine) {
  raft_.on_conditions({.followers_apply = true});
  propose(raft_);
  const Index last = raft_.log().last_index();
  for (const std::uint32_t id : {2u, 3u}) send_all(raft_, id);
  accept(raft_, 2, last);
  send_all(raft_, 2);
  log_durable(raft_);
  EXPECT_FALSE(send_all(raft_, 3)) << "it still writes";
  accept(raft_, 3, last);
  for (const std::uint32_t id : {2u, 3u}) {
    const auto plan = send_all(raft_, id);
    ASSERT_TRUE(plan) << id;
    EXPECT_EQ(plan->request.commit_index, last);
    accept(raft_, id, last);
    EXPECT_FALSE(send_all(raft_, id)) << "once is enough";
  }
}

TEST_F(RaftCommitNews, TheLeadersOwnStreamCarriesItUntilATick) {
  raft_.on_conditions({.followers_apply = true});
  raft_.on_own_stream(true);
  commit_and_pause(0);
  EXPECT_FALSE(send_all(raft_, 2));
  EXPECT_EQ(commit_and_pause(2), 1u);
  raft_.on_own_stream(false);
  commit_and_pause(0);
  EXPECT_TRUE(send_all(raft_, 2));
}

TEST_F(RaftCommitNews, LeavesAtOnceForAFollowerThatAskedForTheReadIndex) {
  commit_and_pause(0);
  raft_.step(node(2),
             Control{.kind = Control::Kind::kAskReadIndex, .term = raft_.term(), .number = 7});
  const auto confirms = take_controls(raft_, Control::Kind::kConfirm);
  ASSERT_FALSE(confirms.empty());
  raft_.step(node(3), Control{.kind = Control::Kind::kConfirmed,
                              .term = raft_.term(),
                              .number = confirms.front().control.number});
  const auto plan = send_all(raft_, 2);
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->request.commit_index, raft_.log().last_index());
  EXPECT_FALSE(send_all(raft_, 3));
}

}  // namespace
}  // namespace sluice::raft
