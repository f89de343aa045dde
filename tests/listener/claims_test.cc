// Only nodes with a listener lead the groups that it claims.
#include "engine/group/claims.h"

#include <gtest/gtest.h>

#include "tests/listener/watcher.h"

namespace sluice {
namespace {

TEST(Claims, BoundsHaveExactlyTheGroups) {
  const auto bounds =
      group::bounds_of({GroupId(7), GroupId(1), GroupId(2), GroupId(2), GroupId(4)});
  EXPECT_EQ(bounds, (group::GroupBounds{1, 3, 4, 5, 7, 8}));
  group::Claims claims;
  claims.set(NodeId(1), bounds);
  for (std::uint32_t id = 0; id < 10; ++id) {
    const bool is_claimed = id == 1 || id == 2 || id == 4 || id == 7;
    EXPECT_EQ(claims.has(NodeId(1), GroupId(id)), is_claimed);
    EXPECT_EQ(claims.shuns(NodeId(2), GroupId(id)), is_claimed);
  }
  EXPECT_TRUE(group::are_bounds(bounds));
  EXPECT_FALSE(group::are_bounds(group::GroupBounds{1}));
  EXPECT_FALSE(group::are_bounds(group::GroupBounds{1, 3, 3, 5}));
}

TEST(Claims, OnlyVotersWithValidCertificatesCount) {
  group::Members members{.self = NodeId(1), .voters = {NodeId(1), NodeId(2), NodeId(3)}};
  group::Claims claims;
  claims.set(NodeId(4), {0, 3});  // a learner
  EXPECT_FALSE(claims.claimants(GroupId(0), members));
  EXPECT_EQ(claims.preferred_node(GroupId(0), members), NodeId(1));
  claims.set(NodeId(2), {0, 3});
  claims.set(NodeId(3), {0, 3});
  EXPECT_EQ(claims.preferred_node(GroupId(0), members), NodeId(2));
  EXPECT_EQ(claims.preferred_node(GroupId(2), members), NodeId(3));  // as without claims
  EXPECT_EQ(claims.preferred_node(GroupId(3), members), NodeId(1));
  members.expired = {NodeId(2)};
  EXPECT_EQ(claims.preferred_node(GroupId(0), members), NodeId(3));
}

TEST(Claims, GroupsMoveToListenersAndStayAmongThem) {
  Nodes nodes({.nodes = 3, .groups = 4, .shards = 2});
  Watcher watcher(*nodes.node(0));
  const ListenerHost::Claim claim{{GroupId(1), GroupId(2), GroupId(3)}};
  const auto led_by = [&](std::uint32_t node) {
    return std::ranges::all_of(
        claim.groups, [&](GroupId group) { return watcher.until_led_by(NodeId(node), group); });
  };
  const auto without = nodes.node(0)->listener_host();
  const auto claimants_are = [&](const std::vector<NodeId>& wanted) {
    return watcher.until([&] { return without->nodes_that_claim(GroupId(2)) == wanted; });
  };
  const auto second = nodes.node(1)->listener_host();
  second->claim(claim);
  ASSERT_TRUE(led_by(2));
  ASSERT_TRUE(claimants_are({NodeId(2)}));
  const client::TransferOptions to_first{.group = GroupId(2), .to = NodeId(1), .timeout_ms = 300};
  EXPECT_NE(NodeClient(*nodes.node(0)).run([&](auto& client) {
    client.transfer_leadership(0, to_first);
  }),
            Errc::kOk);

  auto third = nodes.node(2)->listener_host();
  third->claim(claim);
  ASSERT_TRUE(claimants_are({NodeId(2), NodeId(3)}));
  nodes.stop(1);
  ASSERT_TRUE(led_by(3));
  ASSERT_TRUE(claimants_are({NodeId(3)}));
  EXPECT_EQ(without->connected_nodes(), (std::vector{NodeId(1), NodeId(3)}));

  // It comes back without a listener. The claim of the third ends with its host.
  nodes.start(1);
  third.reset();
  ASSERT_TRUE(claimants_are({}));
  without->claim(claim);
  EXPECT_TRUE(led_by(1));
}

TEST(Claims, APassOfSeveralTicksReachesEveryGroup) {
  Nodes nodes(
      {.nodes = 3, .groups = 1030, .election_timeout_ms = 1000, .adjust = [](Config& config) {
         config.spread_leaders = false;
       }});
  Watcher watcher(*nodes.node(0));
  // A tick looks at 512 groups.
  const ListenerHost::Claim claim{
      {GroupId(0), GroupId(511), GroupId(512), GroupId(1023), GroupId(1024), GroupId(1029)}};
  // The second claim has to move each group, whoever won the first election.
  for (const std::uint32_t node : {2u, 3u}) {
    const auto host = nodes.node(node - 1)->listener_host();
    host->claim(claim);
    for (const GroupId group : claim.groups)
      ASSERT_TRUE(watcher.until_led_by(NodeId(node), group)) << group.value();
  }
}

}  // namespace
}  // namespace sluice
