#include "engine/placement/membership.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "engine/placement/arrival.h"
#include "wire/fitness.h"

namespace sluice::placement {
namespace {

using catalogue::Catalogue;
using catalogue::Change;
using catalogue::Fill;
using catalogue::State;

constexpr std::uint64_t kDelay = 900'000'000'000;

class MembershipRules : public ::testing::Test {
 protected:
  /// One letter for each node: its zone, in capitals for a voter. '-' and '+' are a learner and a
  /// voter without a zone.
  void given(const std::string& nodes) {
    members_ = {.revision = 1, .founders = {NodeId(1)}, .last_node = {}, .members = {}};
    facts_ = {};
    for (const char c : nodes) {
      members_.last_node = NodeId(members_.last_node.value() + 1);
      const bool votes = c == '+' || (c >= 'A' && c <= 'Z');
      members_.members.push_back(
          {.node = members_.last_node,
           .address = "host-" + std::to_string(members_.last_node.value()) + ":1",
           .state = votes ? State::kVoter : State::kLearner,
           .zone = c == '+' || c == '-' ? "" : std::string(1, static_cast<char>(c | 0x20)),
           .fill = votes ? Fill::kIfVoter : Fill::kFilled});
    }
  }
  catalogue::Member& member(std::uint32_t node) { return members_.members.at(node - 1); }
  void absent(std::uint32_t node, std::uint64_t time = kDelay) {
    facts_.absent_ns[NodeId(node)] = time;
  }
  void change(const Change& change) {
    members_ = catalogue::apply(members_, change).value().catalogue;
  }
  MembershipPlan plan() const { return plan_membership(members_, facts_, {voters_, kDelay}); }

  /// Makes the planned changes until there are none. All groups follow at once.
  std::vector<std::string> settle() {
    std::vector<std::string> reasons;
    for (MembershipPlan next = plan(); next.change && reasons.size() < 20; next = plan()) {
      change(*next.change);
      reasons.push_back(next.reason.substr(0, next.reason.find(", because")));
    }
    return reasons;
  }

  Catalogue members_;
  ClusterFacts facts_;
  std::uint32_t voters_ = 3;
};

using Steps = std::vector<std::string>;

TEST_F(MembershipRules, AHealthyClusterChangesNothing) {
  for (const char* nodes : {"+", "+-", "+++", "+++--", "ABCabc", "AABab"}) {
    given(nodes);
    EXPECT_EQ(settle(), Steps{}) << nodes;
  }
}

TEST_F(MembershipRules, FillsNewcomersButNoDrainedOnes) {
  given("+++---");
  member(4).fill = member(6).fill = Fill::kIfVoter;
  member(5).fill = Fill::kDrained;
  EXPECT_EQ(settle(), Steps{"fills node 4, node 6"});
}

TEST_F(MembershipRules, GrowsOnlyToAnOddNumberOfVoters) {
  voters_ = 5;
  given("+++-");
  EXPECT_EQ(settle(), Steps{});
  given("ABCaab");
  EXPECT_EQ(settle(), (Steps{"promotes node 4", "promotes node 6"}));
}

TEST_F(MembershipRules, ADemotedVoterKeepsItsGroups) {
  given("AABBC");
  EXPECT_EQ(settle(), (Steps{"demotes node 4", "demotes node 2"}));
  EXPECT_EQ(members_.fit_nodes().size(), 5u);
}

TEST_F(MembershipRules, VotersSpreadOverTheZones) {
  given("AAAbbc");
  EXPECT_EQ(settle(),
            (Steps{"gives the vote of node 3 to node 4", "gives the vote of node 2 to node 6"}));
  given("AAAbc");
  facts_.listening = {NodeId(1), NodeId(2), NodeId(3)};
  EXPECT_EQ(settle(), Steps{});
}

TEST_F(MembershipRules, ADeadVoterIsReplacedInItsZoneAndRemovedLast) {
  given("ABCabc");
  absent(3, kDelay - 1);
  EXPECT_EQ(settle(), Steps{});
  absent(3);
  facts_.groups.needed = {NodeId(3)};
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 6"});
  EXPECT_EQ(plan().dead, NodeSet{NodeId(3)});
  facts_.groups = {.knows_all = false};
  EXPECT_EQ(settle(), Steps{});
  facts_.groups = {};
  EXPECT_EQ(settle(), Steps{"removes node 3"});
}

TEST_F(MembershipRules, ADeadVoterStaysWithoutASuccessor) {
  given("+++---");
  absent(3);
  member(4).fill = Fill::kDrained;
  member(5).in_maintenance = true;
  facts_.unable_ns[NodeId(6)] = 0;
  EXPECT_EQ(settle(), Steps{});
}

TEST_F(MembershipRules, TheNextChangeWaitsForTheGroupsButNotForADeadNewcomer) {
  voters_ = 5;
  given("+++++---");
  absent(1);
  facts_.groups = {.needed = {NodeId(1), NodeId(5)}, .late = {NodeId(5)}, .is_settled = false};
  EXPECT_EQ(settle(), Steps{});
  absent(5);
  EXPECT_EQ(settle(), Steps{"gives the vote of node 5 to node 6"});
}

TEST_F(MembershipRules, ANewVoterThatCannotCopyTheLogsLosesItsVoteAfterTheDelay) {
  given("+++-");
  facts_.groups = {.late = {NodeId(3)}, .is_settled = false};
  facts_.unable_ns = {{NodeId(2), kDelay}, {NodeId(3), kDelay - 1}};
  EXPECT_EQ(settle(), Steps{});
  facts_.unable_ns[NodeId(3)] = kDelay;
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 4"});
}

TEST_F(MembershipRules, ANodeWhoseVolumeIsBackDoesNotCountTwice) {
  given("+++");
  change({.kind = Change::Kind::kJoin, .address = member(3).address, .token = 7});
  absent(4);
  absent(2);
  EXPECT_EQ(settle(), Steps{"removes node 4"});
}

TEST_F(MembershipRules, PausesAboveAThirdUnlessOneZoneIsAbsent) {
  given("ABCab");
  absent(1);
  absent(5);
  EXPECT_EQ(settle(), Steps{});
  EXPECT_EQ(plan().dead, NodeSet{});
  member(5).zone = "a";
  EXPECT_EQ(plan().dead, (NodeSet{NodeId(1), NodeId(5)}));
  given("ABCabc");
  absent(1);
  absent(5);
  EXPECT_EQ(plan().dead.size(), 2u);
}

TEST_F(MembershipRules, MaintenanceExemptsANode) {
  given("+++--");
  change({.kind = Change::Kind::kSetMaintenance, .node = NodeId(3), .maintenance = true});
  absent(3);
  EXPECT_EQ(settle(), Steps{});
  EXPECT_EQ(plan().dead, NodeSet{});
  EXPECT_EQ(plan().vacated, NodeSet{});
  absent(5);
  EXPECT_EQ(settle(), Steps{"removes node 5"});
}

TEST_F(MembershipRules, AnEmptyDiskGetsTheVoteAtOnceAndOnlyTheRemovalWaits) {
  given("ABC");
  absent(3, 0);
  change({.kind = Change::Kind::kJoin, .address = member(3).address, .token = 7});
  EXPECT_EQ(member(4).zone, "c");
  facts_.newcomers = {NodeId(4)};
  EXPECT_EQ(settle(), Steps{"fills node 4"}) << "a connection may only have broken";
  absent(3, MembershipPolicy::kAbsentForNewcomerNs);
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 4"});
  EXPECT_EQ(plan().vacated, NodeSet{NodeId(3)});
  absent(3);
  EXPECT_EQ(settle(), Steps{"removes node 3"});
}

TEST_F(MembershipRules, AnAbsentNodeKeepsEverythingUnlessANewNodeCouldTakeIt) {
  given("+++--");
  absent(3, kDelay - 1);
  EXPECT_EQ(plan().vacated, NodeSet{});
  facts_.newcomers = {NodeId(5)};
  facts_.unable_ns[NodeId(5)] = 0;
  EXPECT_EQ(plan().vacated, NodeSet{});
  facts_.unable_ns.clear();
  member(3).in_maintenance = true;
  EXPECT_EQ(plan().vacated, NodeSet{});
  member(3).in_maintenance = false;
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 4"});
}

TEST_F(MembershipRules, AVoterWithAHungDiskIsReplacedByASpareThatWorksAndIsNotRemoved) {
  given("+++---");
  facts_.hung_ns = facts_.unable_ns = {{NodeId(3), kDelay - 1}, {NodeId(4), 0}};
  facts_.ailing = {NodeId(3), NodeId(4), NodeId(5)};
  EXPECT_EQ(settle(), Steps{});
  facts_.hung_ns[NodeId(3)] = kDelay;
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 6"});
  EXPECT_EQ(plan().vacated, NodeSet{NodeId(3)});
}

TEST_F(MembershipRules, ANewNodeShortensTheWaitForAHungDiskButNotForASlowOne) {
  given("+++-");
  facts_.newcomers = {NodeId(4)};
  facts_.hung_ns[NodeId(3)] = Vitals::kSurelyHungNs - 1;
  EXPECT_EQ(settle(), Steps{});
  facts_.hung_ns[NodeId(3)] = Vitals::kSurelyHungNs;
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 4"});
}

TEST_F(MembershipRules, AMachineThatAnswersUnderANewNumberIsNotAbsent) {
  given("+++++");
  absent(4);
  absent(5);
  EXPECT_EQ(plan().dead, NodeSet{});
  for (const std::uint32_t node : {4u, 5u})
    change({.kind = Change::Kind::kJoin, .address = member(node).address, .token = node});
  voters_ = 5;
  settle();
  EXPECT_EQ(members_.with(State::kRemoved), (std::vector{NodeId(4), NodeId(5)}));
  EXPECT_EQ(members_.with(State::kVoter).size(), 5u);
}

TEST_F(MembershipRules, ALearnerWithoutVotesDoesNotCountTowardsThePause) {
  given("+++--");
  absent(3);
  absent(4);
  EXPECT_EQ(settle(), Steps{});
  facts_.idle = {NodeId(4), NodeId(5)};
  EXPECT_EQ(settle().at(0), "gives the vote of node 3 to node 5");
  // Nor does it hide a partition.
  given("+++++--");
  for (const std::uint32_t node : {4u, 5u, 6u, 7u}) absent(node);
  facts_.idle = {NodeId(6), NodeId(7)};
  EXPECT_EQ(plan().dead, NodeSet{});
}

TEST_F(MembershipRules, MaintenanceEndsWithTheDisk) {
  given("+++");
  for (const std::uint32_t node : {2u, 3u})
    change({.kind = Change::Kind::kSetMaintenance, .node = NodeId(node), .maintenance = true});
  absent(3);
  change({.kind = Change::Kind::kJoin, .address = member(3).address, .token = 7});
  settle();
  EXPECT_TRUE(members_.was_removed(NodeId(3)));
  EXPECT_TRUE(member(2).in_maintenance);
}

TEST_F(MembershipRules, AZoneThatIsDownLosesItsVoteButNotItsMembers) {
  given("ABCabc");
  absent(3);
  absent(6);
  facts_.since_outage_ns = {{NodeId(3), 0}, {NodeId(6), 0}};
  EXPECT_EQ(settle(), Steps{"gives the vote of node 3 to node 4"});
  facts_.absent_ns.erase(NodeId(6));
  facts_.since_outage_ns = {{NodeId(3), kDelay - 1}};
  EXPECT_EQ(settle(), Steps{"gives the vote of node 4 to node 6"});
  facts_.since_outage_ns = {{NodeId(3), kDelay}};
  EXPECT_EQ(settle(), Steps{"removes node 3"});
}

TEST_F(MembershipRules, OnlyAWholeZoneHasAnOutage) {
  const NodeSet third{NodeId(3)}, both{NodeId(3), NodeId(4)};
  given("ABCc");
  EXPECT_EQ(in_zone_outage(members_, third), NodeSet{});
  EXPECT_EQ(in_zone_outage(members_, both), both);
  member(4).fill = Fill::kDrained;
  EXPECT_EQ(in_zone_outage(members_, both), third);
  given("ABCa");
  EXPECT_EQ(in_zone_outage(members_, third), third);
  given("ABCd");
  EXPECT_EQ(in_zone_outage(members_, third), NodeSet{});
  given("ABCcd");
  EXPECT_EQ(in_zone_outage(members_, both), both);
  given("AB+-");
  EXPECT_EQ(in_zone_outage(members_, both), NodeSet{});
}

TEST_F(MembershipRules, ANodeMayTakeTheAddressOfOneThatIsNotThere) {
  given("+++");
  Change move{.kind = Change::Kind::kMove, .node = NodeId(2), .address = member(3).address};
  EXPECT_FALSE(catalogue::apply(members_, move));
  move.unreachable = {NodeId(3)};
  change(move);
  change({.kind = Change::Kind::kMove, .node = NodeId(3), .address = "host-2:1"});
  EXPECT_EQ(member(2).address + " " + member(3).address, "host-3:1 host-2:1");
}

TEST_F(MembershipRules, OnlyAJoinAtItsAddressGivesANodeASuccessor) {
  given("+++");
  change({.kind = Change::Kind::kMove,
          .node = NodeId(2),
          .address = member(3).address,
          .unreachable = {NodeId(3)}});
  EXPECT_FALSE(has_successor(members_, NodeId(2))) << "it has reused the address of a dead node";
  change({.kind = Change::Kind::kJoin, .address = member(1).address, .token = 7});
  change({.kind = Change::Kind::kMove, .node = NodeId(4), .address = "other:1"});
  EXPECT_TRUE(has_successor(members_, NodeId(1))) << "wherever that is now";
  change({.kind = Change::Kind::kMove, .node = NodeId(1), .address = "third:1"});
  EXPECT_FALSE(has_successor(members_, NodeId(1))) << "it was only on its way";
  change({.kind = Change::Kind::kJoin, .address = member(1).address, .token = 8});
  change({.kind = Change::Kind::kRemove, .node = NodeId(5)});
  EXPECT_FALSE(has_successor(members_, NodeId(1)));
}

TEST_F(MembershipRules, AReplacementKeepsTheZoneAndCanBeRepeated) {
  given("ABCc--");
  const Change replace{.kind = Change::Kind::kReplace, .node = NodeId(4), .by = NodeId(5)};
  change(replace);
  EXPECT_EQ(member(5).zone, "c");
  EXPECT_EQ(catalogue::apply(members_, replace).value().catalogue, members_);
  Change other = replace;
  other.by = NodeId(6);
  EXPECT_FALSE(catalogue::apply(members_, other));
  change({.kind = Change::Kind::kDemote, .node = NodeId(3), .by = NodeId(6)});
  change({.kind = Change::Kind::kReplace, .node = NodeId(3), .by = NodeId(6)});
  EXPECT_TRUE(members_.was_removed(NodeId(3)));
}

TEST(GroupSurveyTest, NamesTheNodesThatGroupsNeedOrLack) {
  const std::vector voters{NodeId(1), NodeId(2), NodeId(4)};
  GroupSurvey survey;
  survey.add(raft::Configuration{.voters = voters, .learners = {NodeId(9)}}, voters);
  survey.add(GroupReport{.stamp = {Term(1), Index(1)},
                         .voters = {NodeId(5)},
                         .learners = {NodeId(6)},
                         .wish = {NodeId(7)}},
             voters);
  EXPECT_TRUE(survey.is_settled && survey.knows_all);
  EXPECT_EQ(survey.needed,
            (NodeSet{NodeId(1), NodeId(2), NodeId(4), NodeId(5), NodeId(6), NodeId(7)}));
  EXPECT_EQ(survey.voting, (NodeSet{NodeId(1), NodeId(2), NodeId(4), NodeId(5)}));
  survey.add(raft::Configuration{.voters = voters, .outgoing = {NodeId(3)}}, voters);
  EXPECT_TRUE(!survey.is_settled && survey.late.empty() && survey.needed.contains(NodeId(3)));
  survey.add(raft::Configuration{.voters = {NodeId(1), NodeId(2), NodeId(3)}}, voters);
  EXPECT_EQ(survey.late, NodeSet{NodeId(4)});
  survey.add(GroupReport{}, voters);
  EXPECT_FALSE(survey.knows_all);
}

}  // namespace
}  // namespace sluice::placement
