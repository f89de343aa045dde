// engine/shard/leadership: who should lead, and how a node lets go.
#include "engine/shard/cluster/leadership.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <vector>

#include "tests/group/lone_node.h"

namespace sluice::shard::leadership_test {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kMillisecondNs = 1'000'000;

/// Groups of node 1 whose peers, if there are any, speak only when the test lets them.
class LeadershipTest : public testing::Test {
 protected:
  static constexpr NodeId kSelf{1}, kOther{2};
  group::Members members_;

  Leadership leadership(std::vector<NodeId> voters) {
    members_ = {.self = kSelf, .voters = std::move(voters)};
    return {{.members = members_}, node_.groups()};
  }
  raft::Raft& add_group_of_three() {
    node_.add({NodeId(1), NodeId(2), NodeId(3)});
    return node_.group().raft;
  }
  /// Node 2 leads, and is heard.
  static void follow(raft::Raft& raft, std::uint64_t term) {
    (void)raft.step(kOther, raft::AppendRequest{.term = Term(term)}, {});
  }
  static std::size_t asked(raft::Raft& raft) {
    const std::size_t count = static_cast<std::size_t>(
        std::ranges::count_if(raft.outbox().controls, [](const auto& message) {
          return message.control.kind == raft::Control::Kind::kAskLeadership;
        }));
    raft.outbox().clear();
    return count;
  }

  group::LoneNode node_;
};

TEST_F(LeadershipTest, ANodeAloneStopsAtOnce) {
  node_.lead();
  Leadership leadership = this->leadership({kSelf});
  leadership.begin_hand_over(1);
  EXPECT_TRUE(leadership.hand_over(1, 0));
}

TEST_F(LeadershipTest, ANodeThatLeadsNothingStopsAtOnce) {
  follow(add_group_of_three(), 1);
  Leadership leadership = this->leadership({kSelf, kOther, NodeId(3)});
  leadership.begin_hand_over(1);
  EXPECT_TRUE(leadership.hand_over(1, 0));
}

TEST_F(LeadershipTest, ALeaderWhoseFollowersAreGoneStopsAtOnce) {
  raft::Raft& raft = add_group_of_three();
  node_.win_votes();
  for (const NodeId node : {kOther, NodeId(3)}) raft.on_link_down(node);
  Leadership leadership = this->leadership({kSelf, kOther, NodeId(3)});
  leadership.begin_hand_over(1);
  EXPECT_TRUE(leadership.hand_over(1, 0));
}

TEST_F(LeadershipTest, WhoTakesOverIsAwaitedAndThenClientsAreToldForAMoment) {
  raft::Raft& raft = add_group_of_three();
  node_.win_votes();
  node_.groups().propose_noop(node_.group());
  Leadership leadership = this->leadership({kSelf, kOther, NodeId(3)});
  leadership.begin_hand_over(1);
  EXPECT_FALSE(leadership.hand_over(1, 0)) << "it has just been elected, somebody will follow";
  const Term term = raft.term();
  node_.replicate_to(kOther);
  EXPECT_FALSE(leadership.hand_over(2, 0));
  EXPECT_EQ(raft.transfer_to(), kOther);
  raft.step(kOther, raft::VoteRequest{.term = term.next(), .transfer = true});
  EXPECT_FALSE(leadership.hand_over(3, 0)) << "nobody leads yet";
  follow(raft, term.next().value());
  const std::uint64_t end_ns = 10 * kMillisecondNs;
  EXPECT_FALSE(leadership.hand_over(end_ns, 0));
  EXPECT_FALSE(leadership.hand_over(end_ns + Leadership::kFarewellNs, end_ns + 1));
  EXPECT_TRUE(leadership.hand_over(end_ns + 1 + Leadership::kFarewellNs, end_ns + 1));
}

TEST_F(LeadershipTest, ATransferJustBeforeTheStopEndsFirst) {
  raft::Raft& raft = add_group_of_three();
  node_.win_votes();
  node_.groups().propose_noop(node_.group());
  node_.replicate_to(kOther);
  ASSERT_TRUE(raft.transfer_leadership(kOther));
  raft.step(kOther, raft::VoteRequest{.term = raft.term().next(), .transfer = true});
  Leadership leadership = this->leadership({kSelf, kOther, NodeId(3)});
  leadership.begin_hand_over(1);
  EXPECT_FALSE(leadership.hand_over(1, 0)) << "clients wait for the name of the next leader";
}

TEST_F(LeadershipTest, ATransferToThisNodeEndsFirst) {
  raft::Raft& raft = add_group_of_three();
  follow(raft, 1);
  raft.on_hard_state_durable(raft.hard_state());
  raft.step(kOther, raft::Control{.kind = raft::Control::Kind::kTimeoutNow, .term = Term(1)});
  Leadership leadership = this->leadership({kSelf, kOther, NodeId(3)});
  leadership.begin_hand_over(1);
  EXPECT_FALSE(leadership.hand_over(1, 0));
}

TEST_F(LeadershipTest, ASilentSuccessorDoesNotKeepTheNodeForEver) {
  add_group_of_three();
  node_.win_votes();
  Leadership leadership = this->leadership({kSelf, kOther, NodeId(3)});
  leadership.begin_hand_over(1);
  EXPECT_FALSE(leadership.hand_over(Leadership::kHandOverNsMax, 0));
  EXPECT_TRUE(leadership.hand_over(Leadership::kHandOverNsMax + 1, 0));
}

/// This node leads, and both others follow closely. Its certificate ends at second 1,000.
class ExpiredLeaderTest : public LeadershipTest {
 protected:
  static constexpr NodeId kThird{3};

  void SetUp() override {
    members_ = {.self = kSelf, .voters = {kSelf, kOther, kThird}};
    node_.win_votes();
    node_.groups().propose_noop(node_.group());
    for (const NodeId node : {kOther, kThird}) node_.replicate_to(node);
  }
  NodeId successor_at(std::uint64_t now_s) {
    (void)certificates_.look({.end_s = 1'000}, now_s);
    members_.expired = certificates_.expired_nodes(kSelf);
    leadership_.leave_if_expired();
    return raft_.transfer_to();
  }

  raft::Raft& raft_ = add_group_of_three();
  CertificateWatch certificates_;
  Leadership leadership_{{.members = members_, .certificates = &certificates_}, node_.groups()};
};

TEST_F(ExpiredLeaderTest, ItHandsOverToAValidNodeOnly) {
  certificates_.hear(kOther, 1'001);
  EXPECT_EQ(successor_at(1'000), kNoNode) << "one ends next, and the other has not told";
  certificates_.hear(kThird, 9'000);
  EXPECT_EQ(successor_at(999), kNoNode) << "its own is valid";
  EXPECT_EQ(successor_at(1'000), kThird);
}

TEST_F(ExpiredLeaderTest, ItKeepsTheGroupWhileTheValidNodeIsAway) {
  certificates_.hear(kOther, 900);
  certificates_.hear(kThird, 9'000);
  raft_.on_link_down(kThird);
  EXPECT_EQ(successor_at(1'000), kNoNode);
}

TEST_F(ExpiredLeaderTest, ANodeThatStopsPassesAnExpiredOneOver) {
  certificates_.hear(kOther, 900);  // the preferred node of the group
  ASSERT_EQ(successor_at(950), kNoNode);
  leadership_.begin_hand_over(1);
  EXPECT_FALSE(leadership_.hand_over(1, 0));
  EXPECT_EQ(raft_.transfer_to(), kThird);
}

TEST_F(ExpiredLeaderTest, ANodeThatStopsWaitsAWhileForAValidOneThatIsBehind) {
  certificates_.hear(kOther, 900);
  ASSERT_EQ(successor_at(950), kNoNode);
  raft_.on_link_down(kThird);
  raft_.on_link_up(kThird);
  leadership_.begin_hand_over(1);
  EXPECT_FALSE(leadership_.hand_over(1, 0));
  EXPECT_EQ(raft_.transfer_to(), kNoNode);
  EXPECT_FALSE(leadership_.hand_over(1 + Leadership::kHandOverNsMax / 2, 0));
  EXPECT_EQ(raft_.transfer_to(), kOther);
}

TEST_F(ExpiredLeaderTest, OnlyANodeThatStopsOrHasExpiredHandsOverToAnExpiredOne) {
  certificates_.hear(kOther, 900);
  ASSERT_EQ(successor_at(950), kNoNode);
  raft_.on_link_down(kThird);
  EXPECT_EQ(group::hand_over(node_.group(), members_).error(), Errc::kOverloaded);
  ASSERT_EQ(successor_at(1'000), kNoNode);
  EXPECT_TRUE(group::hand_over(node_.group(), members_));
  EXPECT_EQ(raft_.transfer_to(), kOther);
}

/// Group 1 of this shard prefers the second of the voters, which is this node here.
class SpreadTest : public LeadershipTest {
 protected:
  raft::Raft& raft_ = add_group_of_three();
  Leadership leadership_ = leadership({NodeId(0), kSelf, kOther});
  std::uint64_t now_ns_ = kSecondNs;

  /// Seconds pass, and node 2 leads in `term`. Returns how often this node asked.
  std::size_t pass(std::uint32_t seconds, std::uint64_t term, bool disk_blocked = false) {
    std::size_t count = 0;
    for (std::uint32_t i = 0; i < 10 * seconds; ++i) {
      now_ns_ += kSecondNs / 10;
      follow(raft_, term);
      leadership_.spread(now_ns_, disk_blocked);
      count += asked(raft_);
    }
    return count;
  }
};

TEST_F(SpreadTest, APreferredNodeAsksWhenItHasFollowedForAWhile) {
  EXPECT_EQ(pass(Leadership::kCalmSecondsMin - 1, 1), 0u);
  EXPECT_GT(pass(3, 1), 0u);
}

TEST_F(SpreadTest, ItAsksLessOftenEachTimeInVain) {
  EXPECT_EQ(pass(Leadership::kCalmSecondsMin + 1, 1), 1u);
  EXPECT_EQ(pass(2 * Leadership::kCalmSecondsMin - 2, 1), 0u);
  EXPECT_EQ(pass(3, 1), 1u);
  EXPECT_EQ(pass(4 * Leadership::kCalmSecondsMin - 3, 1), 0u);
}

TEST_F(SpreadTest, ItBeginsAnewWithEachLeader) {
  for (std::uint64_t term = 1; term < 5; ++term) {
    EXPECT_EQ(pass(Leadership::kCalmSecondsMin - 1, term), 0u);
  }
}

TEST_F(SpreadTest, ItDoesNotAskWhileItsDiskIsBlocked) {
  EXPECT_EQ(pass(3 * Leadership::kCalmSecondsMin, 1, /*disk_blocked=*/true), 0u);
}

TEST_F(SpreadTest, ForAClaimedGroupABlockedDiskOnlyPausesTheWait) {
  node_.groups().claims().set(kSelf, {1, 2});
  EXPECT_EQ(pass(Leadership::kCalmSecondsMin - 1, 1), 0u);
  EXPECT_EQ(pass(3 * Leadership::kCalmSecondsMin, 1, /*disk_blocked=*/true), 0u);
  EXPECT_EQ(pass(1, 1), 0u);
  EXPECT_EQ(pass(3, 1), 1u);
}

TEST_F(SpreadTest, ForAClaimedGroupItAsksAgainWithinHalfAMinute) {
  node_.groups().claims().set(kSelf, {1, 2});
  EXPECT_EQ(pass(29, 1), 2u);
}

TEST_F(SpreadTest, ItRespectsAnOperatorForLong) {
  leadership_.on_given_away(node_.group());
  EXPECT_EQ(pass(Leadership::kCalmSecondsMax - 1, 1), 0u);
  EXPECT_GT(pass(3, 1), 0u);
}

TEST_F(SpreadTest, ItDoesNotAskWithAnExpiredCertificate) {
  CertificateWatch certificates;
  (void)certificates.look({.end_s = 1'000}, 1'000);
  Leadership expired({.members = members_, .certificates = &certificates}, node_.groups());
  for (std::uint32_t i = 0; i < 3 * Leadership::kCalmSecondsMin; ++i) {
    follow(raft_, 1);
    expired.spread(now_ns_ += kSecondNs, false);
    EXPECT_EQ(asked(raft_), 0u);
  }
}

TEST_F(SpreadTest, OthersDoNotAsk) {
  const group::Members members{.self = kSelf, .voters = {kSelf, kOther, NodeId(3)}};
  Leadership other({.members = members}, node_.groups());
  for (std::uint32_t i = 0; i < 100; ++i) {
    now_ns_ += kSecondNs;
    follow(raft_, 1);
    other.spread(now_ns_, false);
    EXPECT_EQ(asked(raft_), 0u);
  }
}

TEST_F(LeadershipTest, ClaimedGroupsReturnTogetherAndOthersOneByOne) {
  constexpr std::uint32_t kClaimed = Leadership::kClaimedPerSecondMax + 100;
  constexpr std::uint32_t kGroups = 2 * kClaimed + 20;  // this node is preferred for the even ones
  while (node_.groups().all().size() <= kGroups) follow(add_group_of_three(), 1);
  for (const NodeId node : {kSelf, kOther})
    node_.groups().claims().set(node, {1, 2 * kClaimed + 1});
  Leadership leadership = this->leadership({kSelf, kOther});
  std::vector<std::size_t> claimed, others;  // requests, by second
  for (std::uint64_t second = 1; second <= Leadership::kCalmSecondsMin + 6; ++second) {
    for (std::uint64_t ms = 0; ms < 1000; ms += 10)
      leadership.spread(second * kSecondNs + ms * kMillisecondNs, false);
    claimed.push_back(0);
    others.push_back(0);
    for (const auto& group : node_.groups().all())
      (group->id.value() <= 2 * kClaimed ? claimed : others).back() += asked(group->raft);
  }
  EXPECT_EQ(std::reduce(claimed.begin(), claimed.end()), kClaimed);
  EXPECT_LE(std::ranges::max(claimed), Leadership::kClaimedPerSecondMax);
  EXPECT_EQ(std::ranges::max(others), 1u);
}

/// This node leads, and only node 2 claims the group.
class FullDisksTest : public ExpiredLeaderTest {
 protected:
  void fill(const std::vector<NodeId>& nodes) {
    for (const NodeId node : nodes) {
      if (node == kSelf) {
        raft_.on_conditions({.disk_full = true});
        continue;
      }
      raft_.step(node, raft::AppendReply{.term = raft_.term(),
                                         .match_index = raft_.log().last_index(),
                                         .disk_full = true});
    }
  }
  NodeId successor(std::uint64_t now_ns = kSecondNs) {
    node_.groups().claims().set(kOther, group::bounds_of({node_.group().id}));
    leadership_.follow_claims(now_ns, /*disk_blocked=*/true);
    return raft_.transfer_to();
  }
};

TEST_F(FullDisksTest, AFullClaimantLeadsIfNoNodeHasRoom) {
  fill({kSelf, kOther, kThird});
  EXPECT_EQ(successor(), kOther);
}

TEST_F(FullDisksTest, TrimsHaveTimeBetweenTwoTransfersToAFullClaimant) {
  node_.write();  // or the disk would count as stalled
  fill({kSelf, kOther, kThird});
  const auto transfers = [this](int from_s, int to_s) {
    std::vector<int> seconds;
    for (int second = from_s; second < to_s; ++second) {
      if (successor(static_cast<std::uint64_t>(second) * kSecondNs) == kOther)
        seconds.push_back(second);
      for (int tick = 0; tick < 1000 && raft_.transfer_to() != kNoNode; ++tick) {
        raft_.tick();
        fill({kOther, kThird});
      }
    }
    return seconds;
  };
  EXPECT_EQ(transfers(1, 1000), (std::vector{1, 11, 31, 71, 151, 311, 631, 951}));
  EXPECT_EQ(transfers(2000, 2020), (std::vector{2000, 2010})) << "after a calm time";
}

TEST_F(FullDisksTest, AnExpiredClaimantDoesNotLeaveItsClientsToAFullNode) {
  node_.groups().claims().set(kSelf, group::bounds_of({node_.group().id}));
  for (const NodeId node : {kOther, kThird}) certificates_.hear(node, 9'000);
  fill({kSelf, kOther, kThird});
  EXPECT_EQ(successor_at(1'001), kNoNode);
}

TEST_F(FullDisksTest, AFullClaimantIsNotAskedIfAMajorityHasRoom) {
  fill({kOther});
  EXPECT_EQ(successor(), kNoNode);
}

TEST_F(FullDisksTest, AFullClaimantLeadsIfOnlyTheLeaderHasRoom) {
  fill({kOther, kThird});
  EXPECT_EQ(successor(), kOther);
}

TEST_F(FullDisksTest, AFullClaimantLeadsIfOnlyANodeWithoutAClaimHasRoom) {
  fill({kSelf, kOther});
  EXPECT_EQ(successor(), kOther);
}

TEST_F(FullDisksTest, AClaimantWithRoomGoesBeforeAFullOne) {
  node_.groups().claims().set(kThird, group::bounds_of({node_.group().id}));
  fill({kSelf, kOther});
  EXPECT_EQ(successor(), kThird);
}

TEST_F(FullDisksTest, AClaimantHasItsOwnClientsUnlessItsSuccessorClaimsToo) {
  fill({kSelf, kOther});
  EXPECT_FALSE(leadership_.has_own_clients(node_.group()));
  for (const NodeId node : {kSelf, kOther, kThird}) {
    node_.groups().claims().set(node, group::bounds_of({node_.group().id}));
    EXPECT_EQ(leadership_.has_own_clients(node_.group()), node != kThird);
  }
}

TEST_F(FullDisksTest, AFullClaimantIsNotAskedIfItLacksEntries) {
  fill({kSelf, kOther, kThird});
  ASSERT_TRUE(raft_.propose(1, 100));
  EXPECT_EQ(successor(), kNoNode);
}

/// Group 1 is new, and prefers this node.
class NewGroupTest : public SpreadTest {
 protected:
  /// Returns true if this node campaigns long before an election time-out.
  bool hurries(Leadership& leadership, bool disk_blocked = false) {
    for (int i = 0; i < 10; ++i) {
      leadership.start_group(node_.group(), disk_blocked);
      raft_.tick();
    }
    return raft_.role() == raft::Role::kPreCandidate;
  }
  void SetUp() override { node_.groups().claims().set(kSelf, {0, 1}); }
};

TEST_F(NewGroupTest, ItStartsAtOnceAlsoIfLeadersAreNotSpread) {
  Leadership unspread({.members = members_, .spread = false}, node_.groups());
  EXPECT_TRUE(hurries(unspread));
}

TEST_F(NewGroupTest, ANodeWithAFullOrSlowDiskDoesNotHurry) {
  EXPECT_FALSE(hurries(leadership_, /*disk_blocked=*/true));
}

TEST_F(NewGroupTest, ANodeWithAnExpiredCertificateDoesNotHurry) {
  members_.expired = {kSelf};
  EXPECT_FALSE(hurries(leadership_));
}

TEST_F(NewGroupTest, ANodeThatStopsDoesNotHurry) {
  leadership_.begin_hand_over(1);
  EXPECT_FALSE(hurries(leadership_));
}

TEST_F(NewGroupTest, ANodeDoesNotHurryForAGroupThatOnlyOthersClaim) {
  node_.groups().claims().set(kOther, {1, 2});
  EXPECT_FALSE(hurries(leadership_));
}

}  // namespace
}  // namespace sluice::shard::leadership_test
