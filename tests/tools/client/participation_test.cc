#include "tools/client/participation.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace sluice::tools::participation_test {
namespace {

client::GroupState state(std::uint32_t group, std::uint32_t leader, std::uint64_t term,
                         bool leads = false) {
  client::GroupState state;
  state.group = GroupId(group);
  state.leader = NodeId(leader);
  state.term = Term(term);
  state.role = leads ? 3 : 0;
  return state;
}

client::NodeStatus status_of(std::uint32_t id, std::vector<client::GroupState> groups) {
  client::NodeStatus status;
  status.node = NodeId(id);
  status.reachable = true;
  status.address = "host:" + std::to_string(id);
  status.groups = std::move(groups);
  return status;
}

TEST(Participation, WhoFollowsTheLeadersTakesPart) {
  const std::vector nodes{status_of(1, {state(0, 1, 5, true), state(1, 2, 7)}),
                          status_of(2, {state(0, 1, 5), state(1, 2, 7, true)})};
  EXPECT_TRUE(outsiders_of(nodes).empty());
}

TEST(Participation, WhoKnowsNoLeaderWhileOthersHaveOneIsOutside) {
  const std::vector nodes{status_of(1, {state(0, 1, 5, true), state(1, 1, 5, true)}),
                          status_of(2, {state(0, 1, 5), state(1, 0, 5)}),
                          status_of(3, {state(0, 0, 0), state(1, 0, 0)})};
  const std::vector<Outsider> outsiders = outsiders_of(nodes);
  ASSERT_EQ(outsiders.size(), 2u);
  EXPECT_EQ(outsiders[0].node, &nodes[1]);
  EXPECT_EQ(outsiders[0].groups, std::vector{GroupId(1)});
  EXPECT_FALSE(outsiders[0].is_of_all);
  EXPECT_EQ(outsiders[1].node, &nodes[2]);
  EXPECT_TRUE(outsiders[1].is_of_all);
  EXPECT_TRUE(
      outsider_text(outsiders[1]).starts_with("node 3 (host:3) takes no part in groups 0-1"));
}

TEST(Participation, ADeposedLeaderIsOutsideAndAGroupWithoutALeaderTellsNothing) {
  const std::vector nodes{status_of(1, {state(0, 1, 5, true), state(1, 0, 5)}),
                          status_of(2, {state(0, 2, 6, true), state(1, 0, 5)})};
  const std::vector<Outsider> outsiders = outsiders_of(nodes);
  ASSERT_EQ(outsiders.size(), 1u);
  EXPECT_EQ(outsiders[0].node, &nodes[0]);
  EXPECT_EQ(outsiders[0].groups, std::vector{GroupId(0)});
}

}  // namespace
}  // namespace sluice::tools::participation_test
