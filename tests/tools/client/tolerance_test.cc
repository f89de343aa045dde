// Whose view of the failure tolerance counts, and who gets the vote of a node that is removed.
#include "tools/client/tolerance.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "engine/admin/successor.h"
#include "wire/fitness.h"

namespace sluice::tools::tolerance_test {
namespace {

std::vector<client::NodeStatus> nodes_with(const std::vector<Tolerance>& views) {
  std::vector<client::NodeStatus> nodes;
  for (const Tolerance& view : views) {
    client::NodeStatus& node = nodes.emplace_back();
    node.node = NodeId(static_cast<std::uint32_t>(nodes.size()));
    node.reachable = true;
    node.members_revision = 5;
    tolerance_figure::add(node.figures, kAllLogs, view);
  }
  return nodes;
}

TEST(ToleranceViews, TheWorstCountsUnlessItsNodeIsCutOffOrKnowsOlderMembers) {
  auto nodes = nodes_with({{2, true}, {1, true}, {0, false, 3}});
  EXPECT_EQ(tolerances_of(nodes).at("logs"), (Tolerance{0, false, 3}));
  nodes[2].members_revision = 4;
  EXPECT_EQ(tolerances_of(nodes).at("logs"), (Tolerance{1, true}));
  nodes[1].figures.add(Figure::kMajorityMissing, 1);
  EXPECT_EQ(tolerances_of(nodes).at("logs"), (Tolerance{2, true}));
}

TEST(ToleranceViews, ANodeWithAFullDiskCountsAsFailed) {
  auto nodes = nodes_with({{1, true}, {1, true}, {1, true}});
  nodes[0].space.disk_full = true;
  EXPECT_EQ(tolerances_of(nodes).at("logs"), (Tolerance{0, false}));
  auto newer = nodes;
  newer[0].figures.add(fitness_figure::kBehind, 0);
  EXPECT_EQ(tolerances_of(newer).at("logs"), (Tolerance{1, true})) << "the views include its flaws";
  nodes[0].figures.add(tolerance_figure::kVotes, 0);
  EXPECT_EQ(tolerances_of(nodes).at("logs"), (Tolerance{1, true})) << "unless it votes nowhere";
}

TEST(ToleranceViews, OlderNodesGiveNoVerdict) {
  auto nodes = nodes_with({{}});
  nodes[0].figures = {};
  EXPECT_TRUE(tolerances_of(nodes).empty());
}

TEST(ToleranceViews, OnlyASoleVoterIsAProblem) {
  const Tolerance sole{.nodes = 0, .voters_wanted = 3, .has_sole_voter = true};
  Health health = judge_tolerance({{"kafka", sole}, {"logs", sole}});
  ASSERT_EQ(health.problems.size(), 1u);
  EXPECT_TRUE(health.problems[0].starts_with("kafka, logs: one node alone votes"));
  EXPECT_TRUE(health.warnings.empty());
  EXPECT_TRUE(health.serves);
  health = judge_tolerance({{"logs",
                             {.voters_wanted = 5,
                              .needs_zone_of_voters = true,
                              .needs_zone_of_group = true,
                              .lacks_listeners = true}}});
  EXPECT_TRUE(health.problems.empty());
  EXPECT_EQ(health.warnings.size(), 4u);
}

TEST(NextVoter, ComesFromAZoneWithoutAVoterIsUpAndLacksLeast) {
  using State = client::Member::State;
  auto nodes = nodes_with(std::vector<Tolerance>(7));
  std::vector<client::Member> members;
  for (const char zone : std::string("abcbaaa")) {
    const auto number = static_cast<std::uint32_t>(members.size() + 1);
    members.push_back(
        {NodeId(number), "", number <= 3 ? State::kVoter : State::kLearner, {zone}, true});
  }
  const auto successor = [&] { return admin::next_voter(NodeId(1), members, nodes).value(); };
  EXPECT_EQ(successor(), 5u);
  nodes[1].figures.add(Figure::kLagEntries, 100, 5);
  EXPECT_EQ(successor(), 6u);
  members[5].is_drained = true;
  nodes[6].reachable = false;
  EXPECT_EQ(successor(), 5u);
  nodes[4].space.disk_full = true;
  EXPECT_EQ(successor(), 4u);
  nodes[3].reachable = false;
  EXPECT_EQ(admin::next_voter(NodeId(1), members, nodes), kNoNode);
}

}  // namespace
}  // namespace sluice::tools::tolerance_test
