#include "tools/client/health.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "wire/feature_set.h"
#include "wire/fitness.h"

namespace sluice::tools {
namespace {

/// Node 1 leads the groups 0 to 3 of three nodes, and all hold 100,000 entries.
std::vector<client::NodeStatus> well() {
  std::vector<client::NodeStatus> nodes(3);
  for (std::uint32_t id = 1; id <= 3; ++id) {
    client::NodeStatus& node = nodes[id - 1];
    node.node = NodeId(id);
    node.reachable = true;
    node.address = "host:" + std::to_string(id);
    for (std::uint32_t group = 0; group < 4; ++group) {
      client::GroupState& state = node.groups.emplace_back();
      state.group = GroupId(group);
      state.role = id == 1 ? 3 : 0;
      state.leader = NodeId(1);
      state.term = Term(5);
      state.last_index = state.durable_index = state.commit_index = Index(100'000);
    }
  }
  return nodes;
}

void lose(client::NodeStatus& node) {
  const std::string address = node.address;
  node = {};
  node.code = Errc::kUnreachable;
  node.address = address;
}

using Problems = std::vector<std::string>;

TEST(Health, AWellClusterHasNoProblems) {
  const Health health = judge_health(well(), {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems, Problems());
}

TEST(Health, ALostNodeNeedsAttentionAndALostMajorityEndsTheService) {
  std::vector<client::NodeStatus> nodes = well();
  lose(nodes[2]);
  Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems, Problems{"the node at host:3 is not reachable (unreachable)"});
  lose(nodes[1]);
  health = judge_health(nodes, {});
  EXPECT_FALSE(health.serves);
  EXPECT_EQ(health.problems.front(), "1 of 3 voting nodes are reached: that is no majority");
}

TEST(Health, ANodeThatDoesNotTellItsFiguresIsNotCalledHealthy) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[1].features = kFeatures;
  nodes[1].access.known = true;
  EXPECT_EQ(judge_health(nodes, {}).problems,
            Problems{"node 2 (host:2) did not answer in time, so its damage is not known"});
  nodes[1].figures.add(Figure::kShards, 1);
  EXPECT_EQ(judge_health(nodes, {}).problems, Problems());
}

TEST(Health, DamagedEntriesAreNamedWithTheWayOut) {
  std::vector<client::NodeStatus> nodes = well();
  Figures& figures = nodes[1].figures;
  figures.add(Figure::kBatchesDamaged, 9);
  for (std::uint32_t group = 0; group < 7; ++group) {
    figures.add(Figure::kDamagedFirst, 10 + group, group);
    figures.add(Figure::kDamagedLast, 20 + group, group);
  }
  const std::string named =
      "node 2 (host:2) has damaged entries (10 to 20 of group 0, 11 to 21 of group 1, 12 to 22 of "
      "group 2, 13 to 23 of group 3, 14 to 24 of group 4, and more groups)";
  EXPECT_EQ(judge_health(nodes, {}).problems,
            Problems{named + ": it fetches them from the other nodes. Start those that are down. "
                             "If all run and this lasts, replace this node"});
  figures.add(Figure::kBatchesLost, 2);
  const Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems,
            Problems{named + ", and no other node has 2 of these 9 batches: reads of them fail. "
                             "Give them up (sluice trim), or restore a backup"});
}

TEST(Health, ALogThatDiffersIsNamedWithItsFirstIndex) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[0].figures.add(Figure::kDiffersFrom, 77, 3);
  EXPECT_EQ(judge_health(nodes, {}).problems,
            Problems{"node 1 (host:1) has other committed entries than another node (group 3 from "
                     "index 77 on): replace the node that differs from the others (sluice member "
                     "replace)"});
}

TEST(Health, ANodeThatAbstainsIsNotCalledRefused) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[2].figures.add(Figure::kGroupsAbstaining, 4);
  for (client::GroupState& group : nodes[2].groups) group.leader = kNoNode;
  const Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  ASSERT_EQ(health.problems.size(), 1u);
  EXPECT_TRUE(health.problems[0].starts_with(
      "node 3 (host:3) lost the end of its log, and does not vote in 4 groups"));
}

TEST(Health, S133_ANodeThatTheOthersRefuseIsNoneOfThem) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[2].takes_part = false;
  nodes[0].peers.push_back({.node = NodeId(3), .connected = false, .refusal = "another directory"});
  Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  ASSERT_EQ(health.problems.size(), 2u);
  EXPECT_NE(health.problems[1].find("takes no part in the cluster: another directory"),
            std::string::npos);
  lose(nodes[1]);
  health = judge_health(nodes, {});
  EXPECT_FALSE(health.serves) << "one of three is left";
}

TEST(Health, ADeletedGroupNeedsNoLeader) {
  std::vector<client::NodeStatus> nodes = well();
  for (client::NodeStatus& node : nodes) {
    node.groups[2].role = 0;
    node.groups[2].deleted = true;
  }
  EXPECT_EQ(judge_health(nodes, {}).problems, Problems());
}

TEST(Health, S36_AFullDiskNeedsAttentionAndAFullMajorityTakesNoEntries) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[2].space.disk_full = true;
  Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems, Problems{"the disk of node 3 (host:3) is full"});
  nodes[0].space.disk_full = true;
  health = judge_health(nodes, {});
  EXPECT_FALSE(health.serves);
  EXPECT_EQ(health.problems.size(), 3u);
}

TEST(Health, ANodeThatTheOthersRefuseIsNotCounted) {
  std::vector<client::NodeStatus> nodes = well();
  for (client::GroupState& group : nodes[2].groups) group.leader = kNoNode;
  Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  ASSERT_EQ(health.problems.size(), 1u);
  EXPECT_TRUE(health.problems[0].starts_with("node 3 (host:3) takes no part in groups 0-3"))
      << health.problems[0];
  lose(nodes[1]);
  health = judge_health(nodes, {});
  EXPECT_FALSE(health.serves) << "one node of three is no majority";
}

TEST(Health, ADiskThatIsNearlyFullNeedsAttention) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[1].space.disk_percent = 96;
  nodes[2].space.disk_percent = 94;
  const Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems,
            Problems{"the disk of node 2 (host:2) is 96 % full: trim logs, or free some space"});
  EXPECT_TRUE(judge_health(nodes, {.voters = {}, .disk_percent_max = 101}).problems.empty());
}

TEST(Health, ADiskIsSlowBesideTheDisksOfTheOthers) {
  std::vector<client::NodeStatus> nodes = well();
  for (client::NodeStatus& node : nodes) node.space.write_ns = 3'000'000;
  nodes[1].space.write_ns = 1'000'000'000;
  EXPECT_EQ(judge_health(nodes, {}).problems,
            Problems{"the disk of node 2 (host:2) is slow: a write takes 1000 ms there, and 3.0 ms "
                     "on others"});
  for (client::NodeStatus& node : nodes) node.space.write_ns = 1'000'000'000;
  EXPECT_EQ(judge_health(nodes, {}).problems, Problems()) << "it may be one stall of all disks";
  nodes[0].space.write_ns = 20'000'000;
  nodes[1].space.write_ns = nodes[2].space.write_ns = 1'000'000;
  EXPECT_EQ(judge_health(nodes, {}).problems, Problems()) << "20 ms hold nobody up";
}

TEST(Health, ADiskThatItsNodeCallsSlowIsNamedAlsoIfAllAreAlike) {
  std::vector<client::NodeStatus> nodes = well();
  for (client::NodeStatus& node : nodes) node.space.write_ns = 800'000'000;
  nodes[1].figures.add(Figure::kDiskSlow, 1);
  const Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems,
            Problems{"the disk of node 2 (host:2) is slow: a write takes 800 ms there"});
}

TEST(Health, ALearnerIsNoPartOfTheMajority) {
  std::vector<client::NodeStatus> nodes = well();
  lose(nodes[0]);
  nodes[1].groups[0].role = 3;
  EXPECT_FALSE(judge_health(nodes, {.voters = {NodeId(1), NodeId(2)}}).serves);
}

TEST(Health, GroupsWithoutALeaderAreNamed) {
  std::vector<client::NodeStatus> nodes = well();
  for (const std::size_t group : {0u, 1u, 3u}) nodes[0].groups[group].role = 1;
  const Health health = judge_health(nodes, {});
  EXPECT_FALSE(health.serves);
  EXPECT_EQ(health.problems, Problems{"groups 0-1,3: no leader, so appends wait"});
}

TEST(Health, AVoterThatNeedsLongForFewEntriesIsNamed) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[1].figures.add(fitness_figure::kBehind, 1);
  EXPECT_EQ(judge_health(nodes, {}).problems,
            Problems{"node 2 (host:2) is more than 10 s behind its leaders, so it could not stand "
                     "in for one"});
}

TEST(Health, ANodeThatIsFarBehindIsNamedWithItsLag) {
  std::vector<client::NodeStatus> nodes = well();
  nodes[1].groups[2].durable_index = Index(80'000);
  const Health health = judge_health(nodes, {});
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems,
            Problems{"node 2 (host:2) is up to 20000 entries behind its leaders, in group 2"});
  EXPECT_TRUE(judge_health(nodes, {.lag_max = 20'000, .voters = {}}).problems.empty());
}

}  // namespace
}  // namespace sluice::tools
