// `sluice recover --lost`, with the steps that the command runs.

#include <optional>

#include "tests/sim/placed_cluster.h"
#include "tests/sim/recovery_run.h"

namespace sluice::sim {
namespace {

using Kind = recovery::Verdict::Kind;

class LostNodes : public PlacedCluster {
 protected:
  static constexpr GroupId kBroken{1}, kHealthy{2};

  auto recover(const Ids& lost, std::set<GroupId> to_empty = {}) {
    const RecoveryRun run = run_recovery(cluster_, nodes_, {lost, std::move(to_empty)});
    forced_ = run.forced;
    return run.left.value();
  }
  void expect_recovery(const Ids& lost, std::set<GroupId> to_empty = {}) {
    const auto left = recover(lost, std::move(to_empty));
    cluster_.check(left && left->empty(), left ? "a group has no copy" : left.error().message);
  }
  /// All copies are equal before, so no acknowledged entry may be missing afterwards.
  void lose(const Ids& lost) {
    cluster_.stop_appends();
    cluster_.sleep(kElection);
    for (const NodeId id : lost) node(id.value()).kill();
    cluster_.resume_appends();
  }
  void wait_for_three_copies(GroupId group, std::size_t at, const Ids& lost) {
    cluster_.wait("the group has three living voters", [&] {
      const GroupReport report = report_at(node(at), group);
      return report.voters.size() == 3 && report.outgoing.empty() &&
             std::ranges::find_first_of(report.voters, lost) == report.voters.end();
    });
  }

  std::map<GroupId, NodeId> forced_;
};

TEST_F(LostNodes, OnlyTheGroupWithoutAMajorityIsForced) {
  start(6);
  cluster_.add_groups(1, 3);
  move(kBroken, ids({4, 5, 6}));
  move(kHealthy, ids({1, 2, 5}));
  lose(ids({5, 6}));
  expect_recovery(ids({5, 6}));
  EXPECT_EQ(forced_, (std::map<GroupId, NodeId>{{kBroken, NodeId(4)}}));
  for (const GroupId group : {kBroken, kHealthy}) {
    wait_for_three_copies(group, 1, ids({5, 6}));
    check_log(group);
  }
}

TEST_F(LostNodes, TheLongestSurvivingLogContinues) {
  start(8);
  move(kBroken, ids({4, 5, 6, 7, 8}));
  node(4).kill();
  cluster_.sleep(4 * kElection);
  cluster_.wait_for_service();
  lose(ids({6, 7, 8}));
  cluster_.restart(node(5));
  cluster_.restart(node(4));
  cluster_.sleep(2 * kSecond);
  expect_recovery(ids({6, 7, 8}));
  EXPECT_EQ(forced_[kBroken], NodeId(5));
  wait_for_voters(kBroken, ids({1, 2, 3, 4, 5}));
  check_log(kBroken);
}

TEST_F(LostNodes, LearnersGoOnWithoutAnyVoterOfGroupZero) {
  start(6);
  move(kBroken, ids({4, 5, 6}));
  lose(ids({1, 2, 3}));
  expect_recovery(ids({1, 2, 3}));
  EXPECT_FALSE(forced_.contains(kBroken));
  cluster_.add_groups(2, 3);
  check_log(GroupId(0));
  check_log(kBroken);
}

TEST_F(LostNodes, ASilentSurvivorOrALivingLostNodeStopsTheRecovery) {
  start(6);
  move(kBroken, ids({4, 5, 6}));
  lose(ids({3, 5, 6}));
  for (const auto& [lost, words] : {std::pair(ids({5, 6}), "node 3 does not answer"),
                                    std::pair(ids({3, 4, 5, 6}), "node 4 answers")}) {
    const auto left = recover(lost);
    ASSERT_FALSE(left);
    EXPECT_TRUE(left.error().message.starts_with(words)) << left.error().message;
  }
  for (const std::size_t n : {3u, 5u, 6u}) cluster_.restart(node(n));
  check_log(kBroken);
}

TEST_F(LostNodes, ALostNodeStaysRefusedAfterARestartInTheMiddle) {
  start(6);
  move(kBroken, ids({4, 5, 6}));
  lose(ids({5, 6}));
  // Each shard of each survivor gets the list.
  EXPECT_FALSE(run_recovery(cluster_, nodes_, {ids({5, 6})}, /*changes_max=*/4 * 2).left);
  cluster_.restart(node(4));
  cluster_.restart(node(5));
  EXPECT_FALSE(cluster_.happens(20 * kElection, [&] {
    const raft::Raft* const raft = IncidentCluster::raft_of(node(4), kBroken);
    return raft != nullptr && raft->leader() != kNoNode;
  }));
  node(5).kill();
  expect_recovery(ids({5, 6}));
  check_log(kBroken);
}

TEST_F(LostNodes, StopWhenTheyReturnAndStayStoppedWithoutASurvivor) {
  start(5);
  move(kBroken, ids({1, 2, 4}));
  lose(ids({1, 2}));
  expect_recovery(ids({1, 2}));
  const auto expect_stop = [this](const char* words) {
    for (const std::size_t n : {1u, 2u}) node(n).start();
    for (const std::size_t n : {1u, 2u}) {
      cluster_.wait("a lost node stops",
                    [&] { return !node(n).has_process() && node(n).failure().contains(words); });
    }
  };
  expect_stop("says that this node was declared lost");
  for (const std::size_t n : {1u, 2u}) {
    node(n).power_off();
    cluster_.network().power_on(node(n).number());
  }
  cluster_.cut({&node(1), &node(2)}, {&node(3), &node(4), &node(5)});
  expect_stop("declared-lost");
  check_log(GroupId(0));
  check_log(kBroken);
}

TEST_F(LostNodes, GetNoAppendsOfAClientThatKnowsTheSurvivors) {
  start(5);
  move(kBroken, ids({1, 2, 4}));
  lose(ids({1, 2}));
  expect_recovery(ids({1, 2}));
  cluster_.wait_for_service();
  cluster_.cut({&node(1), &node(2)}, {&node(3), &node(4), &node(5)});
  for (const std::size_t n : {1u, 2u}) node(n).start();
  (void)cluster_.leader_of(GroupId(0), {&node(1), &node(2)});
  for (const std::size_t n : {3u, 4u, 5u}) node(n).kill();
  cluster_.sleep(10 * kElection);
  for (const std::size_t n : {1u, 2u}) node(n).kill();
  for (const std::size_t n : {3u, 4u, 5u}) node(n).start();
  check_log(GroupId(0));
  check_log(kBroken);
}

TEST_F(LostNodes, AGroupWithoutACopyIsEmptiedOnlyOnRequest) {
  start(6);
  move(kBroken, ids({4, 5, 6}));
  lose(ids({4, 5, 6}));
  nodes_.push_back(&cluster_.join());  // it begins the group with an empty log
  cluster_.sleep(2 * kSecond);
  const auto left = recover(ids({4, 5, 6}));
  ASSERT_TRUE(left) << left.error().message;
  ASSERT_EQ(left->size(), 1u);
  EXPECT_EQ(left->at(kBroken).kind, Kind::kNoCopy);
  EXPECT_TRUE(forced_.empty());

  cluster_.allow_loss();
  expect_recovery(ids({4, 5, 6}), {kBroken});
  wait_for_voters(kBroken, ids({1, 2, 3}));
  cluster_.wait_for_service();
}

/// The parameter chooses the moment of the loss within a move, and that of a power failure within
/// the recovery.
class InterruptedRecovery : public LostNodes, public ::testing::WithParamInterface<int> {};

TEST_P(InterruptedRecovery, EndsWithTheNextRun) {
  start(6);
  move(kBroken, ids({1, 2, 4}));
  cluster_.stop_appends();
  cluster_.sleep(kElection);
  wish(kBroken, ids({2, 5, 6}));
  cluster_.sleep(static_cast<Time>(GetParam()) * 15 * kMs);
  node(1).kill();
  node(2).kill();
  const auto changes_max = static_cast<std::size_t>(7 + GetParam());
  if (const auto left = run_recovery(cluster_, nodes_, {ids({1, 2})}, changes_max).left) {
    ASSERT_TRUE(*left && (*left)->empty());
  } else {
    for (const std::size_t n : {3u, 4u, 5u, 6u}) {
      node(n).power_off();
      cluster_.network().power_on(node(n).number());
      node(n).start();
    }
    for (const std::size_t n : {3u, 4u, 5u, 6u})
      cluster_.wait("a survivor is up", [&] { return node(n).state() == Node::State::kUp; });
    expect_recovery(ids({1, 2}));
  }
  cluster_.resume_appends();
  wait_for_three_copies(kBroken, 3, ids({1, 2}));
  check_log(GroupId(0));
  check_log(kBroken);
}
INSTANTIATE_TEST_SUITE_P(Moments, InterruptedRecovery, ::testing::Range(0, 14));

class Verdicts : public ::testing::Test {
 protected:
  static constexpr NodeId kA{1}, kB{2}, kLost{3}, kAlsoLost{4};

  CopyState& add(NodeId node, std::uint64_t last) {
    return group_.copies[node] = {.term = Term(2),
                                  .is_held = true,
                                  .end = {Term(2), Index(last)},
                                  .voters = {kA, kB, kLost}};
  }
  Kind kind() const {
    return recovery::judge(group_, [](NodeId node) { return node >= kLost; }).kind;
  }
  recovery::Survivors group_;
};

TEST_F(Verdicts, OnlyCopiesThatVoteMakeAMajority) {
  add(kA, 9);
  EXPECT_EQ(kind(), Kind::kUnheard);
  add(kB, 5);
  EXPECT_EQ(kind(), Kind::kHealthy);
  add(kB, 5).is_new = true;
  EXPECT_EQ(kind(), Kind::kForce);
  add(kB, 5).is_lost = true;
  EXPECT_EQ(kind(), Kind::kForce);
}

TEST_F(Verdicts, ALaterTermDoesNotReplaceAnEntryThatASurvivorHasCommitted) {
  CopyState &learner = add(kA, 9), &voter = add(kB, 12);
  learner.voters = voter.voters = {kB, kLost, kAlsoLost};
  learner.committed = learner.end;
  voter.end.term = Term(3);
  const auto chosen = [&](std::uint64_t first_of_term_3) {
    voter.term_starts = {{Term(3), Index(first_of_term_3)}, {Term(2), Index(1)}};
    return recovery::judge(group_, [](NodeId node) { return node >= kLost; }).node;
  };
  EXPECT_EQ(chosen(9), kA);
  EXPECT_EQ(chosen(10), kB);
}

TEST_F(Verdicts, AJointChangeNeedsBothSurvivingMajorities) {
  add(kA, 9).outgoing = {kA, kLost, kAlsoLost};
  add(kB, 5);
  EXPECT_EQ(kind(), Kind::kForce);
}

TEST_F(Verdicts, TheForcedTermPassesAReportThatNoSurvivingCopyKnows) {
  add(kA, 9);
  group_.report.stamp = {Term(5000), Index(20)};
  EXPECT_GT(recovery::forced_term(group_), Term(5000));
}

}  // namespace
}  // namespace sluice::sim
