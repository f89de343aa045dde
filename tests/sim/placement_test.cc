// Placed groups in whole clusters: the histories that random seeds rarely find.
#include "tests/sim/placed_cluster.h"

namespace sluice::sim {
namespace {

constexpr GroupId kGroup(1);

class Placement : public PlacedCluster {
 protected:
  void wait_for_move_state(MoveState state, std::uint32_t waits_for) {
    cluster_.wait("the report says why the move waits", [&] {
      const GroupReport report = report_at(node(1), kGroup);
      return report.move == state && report.waits_for == NodeId(waits_for);
    });
  }
  static bool may_stop(const Node& node) {
    return std::ranges::none_of(node.shards(), &shard::Shard::takes_part);
  }
};

TEST_F(Placement, NewGroupsAreOnlyOnTheirFirstVotersInThreeZones) {
  start(6, /*zones=*/3);
  cluster_.add_groups(10, 3);
  cluster_.wait_for_service();
  for (std::uint32_t g = 2; g < 12; ++g) {
    std::multiset<std::uint32_t> zones;
    for (const NodeId holder : holders(GroupId(g))) zones.insert(holder.value() % 3);
    EXPECT_EQ(zones, (std::multiset<std::uint32_t>{0, 1, 2}));
  }
  check_log(GroupId(7));
}

TEST_F(Placement, NoAppendFailsWhileAllVotersChangeAndChangeBack) {
  start(6);
  const std::uint64_t failed = cluster_.failed_appends();
  for (const Ids& voters :
       {ids({1, 2, 3}), ids({4, 5, 6}), ids({1, 2, 3, 4, 5}), ids({2, 4, 6}), ids({1, 3, 5})}) {
    move(kGroup, voters);
    check_log(kGroup);
  }
  cluster_.change_members(
      {.change = Change::kPlace, .replicas = client::MembersOptions::kEverywhere, .group = kGroup});
  wait_for_voters(kGroup, ids({1, 2, 3}));
  cluster_.check_recovery(nodes_);
  EXPECT_EQ(cluster_.failed_appends(), failed);
}

TEST_F(Placement, TheTargetsOfMovesShareOnePaceUnlessAVoterIsDown) {
  cluster_.config().catch_up_bytes_per_s_min = 8u << 20;
  start(5);
  move(kGroup, ids({1, 2, 3}));
  for (int i = 0; i < 300; ++i) {
    cluster_.append_at_once(kGroup, 1000);
    cluster_.wait_for_service();
  }
  const auto time_for = [&](const Ids& voters) {
    const Time began = world_.now();
    wish(kGroup, voters);
    cluster_.wait("the group has arrived", [&] {
      cluster_.append_at_once(kGroup, 1);  // an idle thread has no pace
      return report_at(node(1), kGroup).voters == voters;
    });
    wait_for_voters(kGroup, voters);
    return world_.now() - began;
  };
  const Time to_one = time_for(ids({1, 2, 4}));
  const Time to_two = time_for(ids({1, 3, 5}));
  node(5).kill();
  cluster_.wait_for_service();
  const Time urgent_to_two = time_for(ids({1, 2, 4}));
  EXPECT_GT(to_two, to_one * 3 / 2);
  EXPECT_LT(urgent_to_two, to_two * 2 / 3);
}

TEST_F(Placement, AnAbsentGroupHasALiveRowAlsoWithoutAReport) {
  start(6);
  move(kGroup, ids({4, 5, 6}));
  client::GroupState row = cluster_.status_of(node(1)).groups.at(1);
  EXPECT_TRUE(row.placed && row.elsewhere && !row.deleted);
  EXPECT_GE(row.leader, NodeId(4));
  const client::NodeStatus places = cluster_.status_of(node(1), /*placement=*/true);
  EXPECT_EQ(places.reports.at(0).voters, ids({4, 5, 6}));
  EXPECT_FALSE(places.copies.at(1).is_held);

  for (const std::size_t n : {4u, 5u, 6u}) node(n).kill();
  cluster_.restart(node(1));
  cluster_.sleep(3 * kSecond);
  row = cluster_.status_of(node(1)).groups.at(1);
  EXPECT_TRUE(row.placed && row.elsewhere && !row.deleted);
  EXPECT_EQ(row.term, Term{});
}

TEST_F(Placement, ANodeThatWasAwayDropsAGroupThatRestsElsewhere) {
  start(4);
  move(kGroup, ids({1, 2, 3}));
  cluster_.stop_appends();
  node(3).kill();
  move(kGroup, ids({1, 2, 4}));
  cluster_.sleep(5 * kSecond);
  node(3).start();
  cluster_.wait("it has dropped its copy", [&] {
    return IncidentCluster::votes(node(3)) && holders(kGroup) == ids({1, 2, 4});
  });
}

TEST_F(Placement, AMoveToADeadOrDrainedNodeWaitsAndCanBeCancelled) {
  start(5);
  move(kGroup, ids({1, 2, 3}));
  node(4).kill();
  wish(kGroup, ids({1, 2, 4}));
  wait_for_move_state(MoveState::kUnreachable, 4);
  cluster_.change_members({.change = Change::kDrain, .nodes = ids({4})});
  cluster_.wait("the drained node is no learner",
                [&] { return !report_at(node(1), kGroup).names(NodeId(4)); });
  node(4).start();
  move(kGroup, ids({1, 2, 3}));
  EXPECT_EQ(
      cluster_.ask_members({.change = Change::kPlace, .nodes = ids({1, 2, 4}), .group = kGroup})
          .code,
      Errc::kInvalidRequest);
  move(kGroup, ids({1, 2, 5}));
  check_log(kGroup);
}

TEST_F(Placement, RefusesWhatWouldLeaveTooFewNodesOrMoveTheCatalogue) {
  start(3);
  move(kGroup, ids({1, 2, 3}));
  for (const client::MembersOptions& request : std::vector<client::MembersOptions>{
           {.change = Change::kDrain, .nodes = ids({2})},
           {.change = Change::kRemove, .node = NodeId(2), .voters = 2},
           {.change = Change::kAddGroups, .groups = 1, .replicas = 5},
           {.change = Change::kAddGroups, .groups = 1, .replicas = 2},
           {.change = Change::kPlace, .replicas = 3, .group = GroupId(0)},
           {.change = Change::kPlace, .nodes = ids({1, 1, 2}), .group = kGroup},
           {.change = Change::kPlace, .nodes = ids({1, 2, 9}), .group = kGroup},
           {.change = Change::kSetZone, .node = NodeId(1), .zone = "a b"}}) {
    const client::MembersOutcome outcome = cluster_.ask_members(request);
    EXPECT_EQ(outcome.code, Errc::kInvalidRequest);
    EXPECT_NE(outcome.message, "");
  }
}

TEST_F(Placement, FiveCopiesBecomeTheThreeThatLive) {
  start(5);
  move(kGroup, ids({1, 2, 3, 4, 5}));
  node(2).kill();
  node(4).kill();
  cluster_.wait_for_service();
  cluster_.change_members({.change = Change::kPlace, .replicas = 3, .group = kGroup});
  wait_for_voters(kGroup, ids({1, 3, 5}));
}

TEST_F(Placement, NoneOfThreeRemovedHoldersMayStopBeforeTheGroupHasMoved) {
  start(6);
  move(kGroup, ids({4, 5, 6}));
  // They hear of their removal only together.
  cluster_.cut({&node(1), &node(2), &node(3)}, {&node(4), &node(5), &node(6)});
  for (const NodeId id : ids({4, 5, 6}))
    cluster_.change_members({.change = Change::kRemove, .node = id});
  for (const std::size_t n : {1u, 2u, 3u}) cluster_.restart(node(n));
  cluster_.sleep(3 * kSecond);
  cluster_.mend();
  const auto has_left = [&] {
    return std::ranges::any_of(ids({4, 5, 6}),
                               [&](NodeId id) { return may_stop(node(id.value())); });
  };
  cluster_.happens(5 * kSecond, has_left);
  EXPECT_TRUE(!has_left() || report_at(node(1), kGroup).voters != ids({4, 5, 6}));
  wish(kGroup, ids({1, 2, 3}));
  cluster_.wait("all may stop",
                [&] { return may_stop(node(4)) && may_stop(node(5)) && may_stop(node(6)); });
  for (const std::size_t n : {4u, 5u, 6u}) node(n).kill();
  check_log(kGroup);
}

TEST_F(Placement, TheCatalogueForgetsRangesAndANewNodeStillGetsNoPlacedGroup) {
  start(5);
  for (std::uint32_t i = 0; i < 40; ++i) cluster_.add_groups(1, i % 2 == 0 ? 3 : 0);
  nodes_.push_back(&cluster_.join());
  cluster_.restart(node(4));
  for (std::uint32_t i = 0; i < 40; ++i) {
    cluster_.wait("the group has its copies",
                  [&] { return holders(GroupId(2 + i)).size() == (i % 2 == 0 ? 3 : 6); });
  }
  check_log(GroupId(2));
}

TEST_F(Placement, AnOldCopyOfADirectoryGetsTheGroupThatCameSince) {
  start(5);
  move(kGroup, ids({1, 2, 3}));
  const IncidentCluster::Copy copy = cluster_.take_copy(node(4));
  move(kGroup, ids({1, 4, 5}));
  cluster_.wait_for_witnesses(node(4), copy, {&node(1), &node(2), &node(3), &node(5)});
  cluster_.roll_back(node(4), copy);
  node(4).start();
  cluster_.wait("it rejoins", [&] {
    return IncidentCluster::admission_of(node(4)) && node(4).shards()[1]->rejoins();
  });
  cluster_.wait("it votes again", [&] { return IncidentCluster::votes(node(4)); });
  EXPECT_EQ(holders(kGroup), ids({1, 4, 5}));
  node(1).kill();
  check_log(kGroup);
}

TEST_F(Placement, AVoterWithoutItsCopyKnowsThatItIsOldWithoutAWitness) {
  start(4);
  move(kGroup, ids({1, 2, 3}));
  const auto incarnation = [&] {
    return IncidentCluster::admission_of(node(4))->announced().count;
  };
  const std::uint64_t earlier = incarnation();
  cluster_.wait("it has a new incarnation", [&] { return incarnation() != earlier; });
  const IncidentCluster::Copy copy = cluster_.take_copy(node(4));
  cluster_.stop_appends();
  move(kGroup, ids({1, 2, 4}));
  ASSERT_EQ(incarnation(), copy.count);
  cluster_.roll_back(node(4), copy);
  // New leaders do not know what it has acknowledged.
  for (const std::size_t n : {1u, 2u, 3u}) cluster_.restart(node(n));
  cluster_.resume_appends();
  cluster_.wait_for_service();
  node(4).start();
  cluster_.wait("it has a copy again", [&] { return holders(kGroup) == ids({1, 2, 4}); });
  EXPECT_EQ(IncidentCluster::admission_of(node(4))->rollbacks(), 1u);
  cluster_.wait("it votes again", [&] { return IncidentCluster::votes(node(4)); });
}

TEST_F(Placement, AVoterWithoutItsCopyVotesIfTheElectionNeedsEverybody) {
  cluster_.config().strict_start = true;
  start(4);
  move(kGroup, ids({1, 2, 3}));
  const IncidentCluster::Copy copy = cluster_.take_copy(node(4));
  move(kGroup, ids({1, 2, 4}));
  for (Node* const each : nodes_) each->kill();
  cluster_.roll_back(node(4), copy);
  for (Node* const each : nodes_) each->start();
  check_log(kGroup);
  EXPECT_EQ(holders(kGroup), ids({1, 2, 4}));
}

TEST_F(Placement, AGroupWaitsIfMostOfItsOwnVotersHaveLostTheirTerms) {
  start(5);
  move(kGroup, ids({1, 4, 5}));
  const std::vector copies{cluster_.take_copy(node(4)), cluster_.take_copy(node(5))};
  for (const std::size_t n : {4u, 5u})
    cluster_.wait_for_witnesses(node(n), copies[n - 4], {&node(1), &node(2), &node(3)});
  for (const std::size_t n : {4u, 5u}) cluster_.roll_back(node(n), copies[n - 4]);
  for (const std::size_t n : {4u, 5u}) node(n).start();
  cluster_.sleep(5 * kSecond);
  for (const std::size_t n : {4u, 5u}) {
    EXPECT_TRUE(IncidentCluster::raft_of(node(n), kGroup)->awaits_term_bound());
    EXPECT_FALSE(IncidentCluster::raft_of(node(n), GroupId(0))->unproven());
  }
}

TEST_F(Placement, AFullDiskDropsACopyAndOneDamagedFileChangesNothing) {
  start(4);
  move(kGroup, ids({1, 2, 3}));
  Disk& disk = *node(3).machine().disk;
  cluster_.sleep(kSecond);
  disk.capacity_pages = disk.pages_in_use();
  move(kGroup, ids({1, 2, 4}));
  disk.capacity_pages = ~std::uint64_t{0};
  cluster_.cut({&node(3)}, {&node(1), &node(2), &node(4)});
  const std::string files = node(3).directory_of(ShardId(1)) + "/copies.";
  for (const char* const name : {"a", "b"}) {
    node(3).kill();
    disk.flip(files + name, 40);
    node(3).start();
    cluster_.wait("it is up", [&] { return IncidentCluster::votes(node(3)); });
    EXPECT_EQ(holders(kGroup), ids({1, 2, 4}));
    cluster_.sleep(2 * kSecond);
  }
  node(3).kill();
  for (const char* const name : {"a", "b"}) disk.flip(files + name, 40);
  node(3).start();
  cluster_.wait("it refuses to start", [&] { return node(3).failure().contains("both damaged"); });
}

/// Only `.ci/release` runs these (models.cmake).
class PlacementLongTest : public PlacedCluster {
 protected:
  PlacementLongTest() : PlacedCluster(64) {}
};

TEST_F(PlacementLongTest, DISABLED_SixtyFourNodesWithTwoThousandGroupsOutliveAZone) {
  constexpr std::uint32_t kGroups = 2000;
  scenario_.events_max = 200'000'000;
  cluster_.config().shards = 1;
  cluster_.config().batch_bytes_max = 64u << 10;
  cluster_.config().connections_max = 256;
  start(64, /*zones=*/3);
  EXPECT_EQ(cluster_.ask_members({.change = Change::kJoin, .address = "m99:1", .token = 99}).code,
            Errc::kInvalidRequest);
  cluster_.add_groups(kGroups, 3);
  const auto all_are_led = [&] {
    for (std::uint32_t g = 2; g < 2 + kGroups; ++g) {
      const NodeId leader = report_at(node(1), GroupId(g)).leader;
      if (leader == kNoNode || !node(leader.value()).has_process()) return false;
    }
    return true;
  };
  cluster_.wait("all groups have a leader", all_are_led);
  EXPECT_EQ(cluster_.status_of(node(1)).peers.size(), 63u);
  cluster_.stop_appends();

  for (std::size_t n = 3; n <= 64; n += 3) node(n).power_off();
  const Time lost_at = world_.now();
  cluster_.wait("all groups have a leader again", all_are_led);
  // A leader reports only when it has committed in its term.
  EXPECT_LE(world_.now() - lost_at, 10 * kElection);
  std::cout << "all groups commit after " << (world_.now() - lost_at) / kMs << " ms\n";
  for (std::uint32_t g = 2; g < 2 + kGroups; g += 200) cluster_.check_log(GroupId(g));

  for (std::size_t n = 3; n <= 64; n += 3) {
    cluster_.network().power_on(n - 1);
    node(n).start();
  }
  for (std::uint32_t g = 2; g < 2 + kGroups; ++g) {
    cluster_.wait("the copies equal the wish",
                  [&] { return holders(GroupId(g)) == report_at(node(1), GroupId(g)).wish; });
  }
}

}  // namespace
}  // namespace sluice::sim
