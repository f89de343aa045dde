// engine/shard/member_changes: how a leader brings its group to the members of the catalogue.
#include "engine/shard/cluster/member_changes.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/group/lone_node.h"

namespace sluice::shard::member_changes_test {
namespace {

constexpr NodeId kSelf{1}, kSecond{2}, kThird{3}, kNew{4};

/// Node 1 leads a group of nodes 1 to 3. Node 4 has joined the cluster.
class MemberChangesTest : public testing::Test {
 protected:
  void SetUp() override {
    std::vector<PeerAddress> founders;
    for (const NodeId node : {kSelf, kSecond, kThird}) founders.push_back({node, address(node)});
    catalogue_ = catalogue::founded_by(founders);
    change({.kind = catalogue::Change::Kind::kJoin, .address = address(kNew), .token = 1});
    node_.add({kSelf, kSecond, kThird});
    node_.win_votes();
    node_.groups().propose_noop(node_.group());
    turn({kSecond, kThird});
  }

  static std::string address(NodeId node) { return "node" + std::to_string(node.value()) + ":1"; }
  void change(const catalogue::Change& change) {
    auto changed = catalogue::apply(catalogue_, change);
    ASSERT_TRUE(changed) << changed.error();
    catalogue_ = std::move(changed->catalogue);
  }

  /// One tick. `there` take what the leader sends, and acknowledge it.
  void turn(const std::vector<NodeId>& there) {
    raft::Raft& raft = node_.group().raft;
    needs_more_ = settle(changes_);
    if (raft.configuration_due() != nullptr) node_.groups().propose_configuration(node_.group());
    for (const NodeId node : raft.outbox().new_members) raft.on_link_up(node);
    raft.outbox().clear();
    node_.write();
    for (const NodeId node : there) acknowledge(node);
    node_.write();
  }
  bool settle(MemberChanges& changes) {
    const group::Members voters{.self = kSelf, .voters = catalogue_.with(catalogue::State::kVoter)};
    return changes.settle(node_.group(), catalogue_, voters);
  }
  void acknowledge(NodeId peer) {
    raft::Raft& raft = node_.group().raft;
    if (raft.progress(peer) == nullptr) return;
    while (const auto plan = raft.plan_append(peer)) {
      const Index sent = std::max(plan->last_index, plan->request.prev_index);
      raft.on_append_sent(peer, sent, plan->last_index >= plan->next_index ? 100 : 0);
      raft.step(peer, raft::AppendReply{.term = raft.term(), .match_index = sent});
    }
  }
  [[nodiscard]] const raft::Configuration& now() {
    return node_.group().raft.configuration().configuration;
  }
  [[nodiscard]] NodeId waits_for() { return changes_.standing_of(node_.group()).waits_for; }

  group::LoneNode node_;
  catalogue::Catalogue catalogue_;
  bool new_node_answers_ = true;  // on the link of the group
  bool other_link_answers_ = false;
  MemberChanges changes_{node_.io(),
                         {.election_ns = 60'000'000'000},
                         node_.groups(),
                         [this](NodeId, std::optional<GroupId> group) {
                           return new_node_answers_ ||
                                  (other_link_answers_ && group != node_.group().id);
                         }};
  bool needs_more_ = false;
};

TEST_F(MemberChangesTest, AnotherNodeBecomesALearner) {
  for (int i = 0; i < 3; ++i) turn({kSecond, kThird});
  EXPECT_EQ(now().learners, std::vector{kNew});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  EXPECT_FALSE(needs_more_);
  EXPECT_EQ(changes_.standing_of(node_.group()).revision, catalogue_.revision);
}

TEST_F(MemberChangesTest, ANodeThatReplacesAVoterCopiesTheLogFirst) {
  change({.kind = catalogue::Change::Kind::kReplace, .node = kThird, .by = kNew});
  for (int i = 0; i < 5; ++i) turn({kSecond, kThird});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  EXPECT_EQ(waits_for(), kNew);
  EXPECT_TRUE(needs_more_);

  for (int i = 0; i < 8; ++i) turn({kSecond, kThird, kNew});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kNew}));
  EXPECT_FALSE(now().joint());
  EXPECT_EQ(waits_for(), kNoNode);
  EXPECT_FALSE(needs_more_);
}

TEST_F(MemberChangesTest, AVoterLeavesOnlyWhenAMajorityOfTheOthersAnswersForTheGroup) {
  new_node_answers_ = false;  // nor does any other
  other_link_answers_ = true;
  change({.kind = catalogue::Change::Kind::kRemove, .node = kThird});
  for (int i = 0; i < 8; ++i) turn({kThird});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  EXPECT_FALSE(now().joint());
  EXPECT_TRUE(needs_more_);

  new_node_answers_ = true;
  for (int i = 0; i < 8; ++i) turn({kSecond, kThird});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond}));
}

TEST_F(MemberChangesTest, AVoterLeavesOnlyWhenAMajorityOfTheOthersHasCaughtUp) {
  for (int i = 0; i < 3; ++i) turn({kSecond, kThird});
  ASSERT_EQ(node_.propose(100).answer, group::Proposed::Answer::kPlaced);
  while (node_.group().raft.commit_index() < node_.group().index.last_index()) turn({kThird});
  change({.kind = catalogue::Change::Kind::kRemove, .node = kThird});
  for (int i = 0; i < 8; ++i) turn({kThird});
  EXPECT_FALSE(now().joint());
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  EXPECT_EQ(waits_for(), kSecond);

  for (int i = 0; i < 8; ++i) turn({kSecond, kThird});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond}));
}

TEST_F(MemberChangesTest, TheOldCommitIndexOfANewLeaderProvesNoCatchUp) {
  raft::Raft& raft = node_.group().raft;
  for (int i = 0; i < 3; ++i) turn({kSecond, kThird});
  const Index old = raft.commit_index();
  ASSERT_EQ(node_.propose(100).answer, group::Proposed::Answer::kPlaced);
  change({.kind = catalogue::Change::Kind::kRemove, .node = kThird});
  node_.follow(kThird);
  node_.win_votes();
  node_.groups().propose_noop(node_.group());
  turn({});
  raft.on_append_sent(kSecond, raft.plan_append(kSecond).value().last_index, 100);
  raft.step(kSecond, raft::AppendReply{.term = raft.term(), .match_index = old});
  ASSERT_EQ(raft.progress(kSecond)->counted_index(), old);
  while (raft.commit_index() < node_.group().index.last_index()) turn({kThird});
  for (int i = 0; i < 8; ++i) turn({kThird});
  EXPECT_FALSE(now().joint());
  EXPECT_EQ(waits_for(), kSecond);
}

TEST_F(MemberChangesTest, AGroupRestsWhileTheNewNodeWaitsForItsEntries) {
  raft::Raft& raft = node_.group().raft;
  for (int i = 0; i < 4; ++i) turn({kSecond, kThird, kNew});
  ASSERT_EQ(node_.propose(100).answer, group::Proposed::Answer::kPlaced);
  turn({kSecond, kThird});
  change({.kind = catalogue::Change::Kind::kReplace, .node = kThird, .by = kNew});
  for (int i = 0; i < 1000 && !raft.at_rest(); ++i) {
    if (const auto heartbeat = raft.plan_heartbeat(kNew))
      raft.on_append_sent(kNew, heartbeat->request.prev_index, 0);
    raft.tick();
    turn({kSecond, kThird});
  }
  EXPECT_EQ(waits_for(), kNew);
  EXPECT_FALSE(needs_more_);

  for (int i = 0; i < 8; ++i) turn({kSecond, kThird, kNew});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kNew}));
}

/// Node 4 has copied the log, and dies. Then an operator replaces node 3 by it.
class DeadLearnerTest : public MemberChangesTest {
 protected:
  void SetUp() override {
    MemberChangesTest::SetUp();
    for (int i = 0; i < 4; ++i) turn({kSecond, kThird, kNew});
    ASSERT_EQ(now().learners, std::vector{kNew});
    ASSERT_EQ(node_.group().raft.progress(kNew)->match_index(), node_.group().raft.commit_index());
  }
  void replace() {
    change({.kind = catalogue::Change::Kind::kReplace, .node = kThird, .by = kNew});
    for (int i = 0; i < 8; ++i) turn({kSecond, kThird});
  }
};

TEST_F(DeadLearnerTest, S121_TakesNobodysVote) {
  node_.group().raft.on_link_down(kNew);
  replace();
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  EXPECT_EQ(waits_for(), kNew);
  node_.group().raft.on_link_up(kNew);
  for (int i = 0; i < 8; ++i) turn({kSecond, kThird, kNew});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kNew}));
}

TEST_F(DeadLearnerTest, S121_TakesNobodysVoteWhileItsConnectionSeemsToLive) {
  new_node_answers_ = false;
  replace();
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  EXPECT_EQ(waits_for(), kNew);
}

TEST_F(DeadLearnerTest, S121_TakesNobodysVoteWhileOnlyTheLinkOfOtherGroupsAnswers) {
  new_node_answers_ = false;
  other_link_answers_ = true;
  replace();
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
  new_node_answers_ = true;
  for (int i = 0; i < 8; ++i) turn({kSecond, kThird, kNew});
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kNew}));
}

TEST_F(DeadLearnerTest, GroupsThatWaitForItNeedNoTicksUntilItAnswers) {
  new_node_answers_ = false;
  replace();
  EXPECT_FALSE(needs_more_);
  node_.groups().tick_awake([](group::Group&) { return false; });
  changes_.wake_waiting();
  EXPECT_FALSE(node_.group().awake);
  new_node_answers_ = true;
  changes_.wake_waiting();
  EXPECT_TRUE(node_.group().awake);
}

/// Node 1 leads, and is to be removed.
class LeavingLeaderTest : public MemberChangesTest {
 protected:
  void SetUp() override {
    MemberChangesTest::SetUp();
    for (int i = 0; i < 3; ++i) turn({kSecond, kThird});
    change({.kind = catalogue::Change::Kind::kRemove, .node = kSelf});
  }
};

TEST_F(LeavingLeaderTest, HandsOverBeforeTheMembersChange) {
  turn({});
  EXPECT_NE(node_.group().raft.transfer_to(), kNoNode);
  EXPECT_EQ(now().voters, (std::vector{kSelf, kSecond, kThird}));
}

TEST_F(LeavingLeaderTest, GoesWithoutASuccessorIfNobodyTakesOver) {
  MemberChanges impatient(node_.io(), {.election_ns = 0}, node_.groups(),
                          [](NodeId, auto) { return true; });
  EXPECT_TRUE(settle(impatient));
  EXPECT_EQ(node_.group().raft.transfer_to(), kNoNode);
  EXPECT_NE(node_.group().raft.configuration_due(), nullptr);
}

}  // namespace
}  // namespace sluice::shard::member_changes_test
