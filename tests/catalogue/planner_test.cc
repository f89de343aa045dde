#include <cmath>
#include <functional>
#include <random>
#include <set>

#include "tests/catalogue/planned_cluster.h"

namespace sluice::placement {
namespace {

class Planning : public PlannedCluster {
 protected:
  /// Sizes from 16 MiB to 1 GiB, most of them small.
  std::uint64_t drawn_size() { return ((16 + random_() % 16) << random_() % 6) * kMiB; }

  std::size_t groups_in_three_zones() {
    std::size_t count = 0;
    for (const GroupReport& group : groups_) {
      std::set<std::string> zones;
      for (const NodeId id : group.voters) zones.insert(node(id.value()).zone);
      count += zones.size() == 3;
    }
    return count;
  }

  /// Node 3 is drained, and its only group is on its way to node 4. Node 5 is free.
  void begin_move() {
    add_nodes("-----");
    add_groups(1, kGiB, ids({1, 2, 3}));
    node(3).is_fit = false;
    step();
    ASSERT_EQ(groups_[0].wish, ids({1, 2, 4}));
  }

  std::mt19937_64 random_{1};
};

TEST_F(Planning, GrowingAndDrainingMoveLittleMoreThanIsNeededAndThenNothing) {
  for (int run = 0; run < 12; ++run) {
    SCOPED_TRACE(run);
    nodes_.clear();
    groups_.clear();
    bytes_per_step_ = run % 3 == 0 ? kGiB : 200 * kMiB;
    add_nodes(run % 2 == 0 ? "------" : "abcabc", 32 * kGiB);
    for (int i = 0; i < 90; ++i) add_groups(1, drawn_size(), ids({1, 2, 3}));
    const std::uint64_t share = bytes_on(1) / 2;
    EXPECT_LE(settle(), 3 * share * 12 / 10);
    for (std::uint32_t n = 1; n <= 6; ++n) EXPECT_LE(bytes_on(n), share * 11 / 10);
    EXPECT_EQ(groups_in_three_zones(), run % 2 == 0 ? 0u : 90u);

    const std::uint64_t needed = bytes_on(2);
    node(2).is_fit = false;
    EXPECT_LE(settle(), needed * 12 / 10);
    EXPECT_EQ(bytes_on(2), 0u);
    planner_ = Planner(now_ns_);
    EXPECT_EQ(settle(), 0u);
  }
}

TEST_F(Planning, UnequalGroupsUseNineTenthsOfSixtyFourDisks) {
  add_nodes(std::string(64, '-'), 20 * kGiB);
  for (std::uint32_t i = 0; i < 630; ++i)
    add_groups(1, drawn_size(), ids({1 + i % 21, 22 + i / 30, 43 + i % 20}));
  settle();
  std::uint64_t all = 0, most = 0;
  for (std::uint32_t n = 1; n <= 64; ++n) {
    all += bytes_on(n);
    most = std::max(most, bytes_on(n));
  }
  EXPECT_GE(all, 64 * most * 9 / 10);
}

TEST_F(Planning, ALargerDiskGetsMore) {
  add_nodes("------");
  add_nodes("-", 200 * kGiB);
  add_groups(80, 100 * kMiB, ids({1, 2, 3}));
  settle();
  EXPECT_GE(bytes_on(7), bytes_on(1) * 18 / 10);
}

TEST_F(Planning, EmptyGroupsSpreadByTheirNumberOverAllThreads) {
  add_nodes("------");
  add_groups(400, 0, ids({1, 2, 3}));
  settle();
  for (const Node& each : nodes_) {
    std::size_t by_thread[2] = {};
    for (const GroupReport& one : groups_) by_thread[one.group.value() % 2] += one.names(each.id);
    EXPECT_GE(std::min(by_thread[0], by_thread[1]), 70u);
  }
}

TEST_F(Planning, SmallDisksAreBalancedByBytesToo) {
  add_nodes("------", 256 * kMiB);
  add_groups(20, 8 * kMiB, ids({1, 2, 3}));
  add_groups(20, kMiB, ids({4, 5, 6}));
  settle();
  EXPECT_LE(bytes_on(1), 100 * kMiB);
}

TEST_F(Planning, ADifferenceBelowATenthMovesNothing) {
  add_nodes("------");
  for (int i = 0; i < 209; ++i)
    add_groups(1, 400 * kMiB, i * 109 % 209 < 109 ? ids({1, 2, 3}) : ids({4, 5, 6}));
  EXPECT_EQ(settle(), 0u);
}

TEST_F(Planning, OneLargeGroupDoesNotWander) {
  add_nodes("----");
  add_groups(1, 40 * kGiB, ids({1, 2, 3}));
  EXPECT_EQ(settle(), 0u);
}

TEST_F(Planning, BalanceWaitsTenMinutesForAnUnknownSize) {
  add_nodes("------");
  for (int i = 0; i < 10; ++i) {
    add_groups(1, 4 * kGiB, ids({1, 2, 3}));
    add_groups(1, kGiB, ids({4, 5, 6}));
  }
  add_groups(1, 30 * kGiB, ids({4, 5, 6}));
  groups_.back().stamp = {};
  EXPECT_EQ(settle(), 0u);
  now_ns_ += 600 * Planner::kPauseNs;
  EXPECT_GT(settle(), 0u);
}

TEST_F(Planning, ADeadNodeKeepsItsGroupsUntilItIsRemoved) {
  add_nodes("-----");
  add_groups(20, 100 * kMiB, ids({1, 2, 3}));
  kill(3);
  EXPECT_EQ(settle(), 0u);
  node(3).is_removed = true;
  settle();
  EXPECT_EQ(bytes_on(3), 0u);
}

TEST_F(Planning, APinnedGroupMovesOnlyForADrain) {
  add_nodes("aaabc");
  add_groups(10, kGiB, ids({1, 2, 3}));
  for (GroupReport& group : groups_) group.pinned = true;
  EXPECT_EQ(settle(), 0u);
  node(1).is_fit = false;
  EXPECT_EQ(settle(), 10 * kGiB);
}

TEST_F(Planning, ARemovedNodeComesBeforeADrainAndSmallMovesDoNotOvertake) {
  add_nodes("-----");
  add_groups(1, 3 * kGiB, ids({1, 2, 3}));
  add_groups(1, 2 * kGiB, ids({1, 2, 4}));
  add_groups(2, kMiB, ids({1, 2, 3}));
  node(3).is_fit = false;
  node(4).is_removed = true;
  const Plan plan = one_round();
  ASSERT_EQ(plan.orders.size(), 1u);
  EXPECT_EQ(plan.orders[0].group, GroupId(2));
  follow({GroupId(3), groups_[2].stamp, ids({1, 2, 5})});
  EXPECT_EQ(one_round().orders.size(), 0u);
}

TEST_F(Planning, ARemovedNodeIsReplacedAlsoIfTheDrainOfAnotherHasToWait) {
  add_nodes("-----");
  add_groups(1, kGiB, ids({1, 2, 3}));
  node(2).is_fit = node(5).is_up = false;
  node(3).is_removed = true;
  settle();
  EXPECT_EQ(groups_[0].voters, ids({1, 2, 4}));
  EXPECT_EQ(one_round().blocked, std::vector{GroupId(1)});
}

TEST_F(Planning, AllThreeHoldersAreRemovedAtOnce) {
  add_nodes("abcaabc");
  add_groups(1, kGiB, ids({1, 2, 3}));
  node(1).is_removed = node(2).is_removed = node(3).is_removed = true;
  EXPECT_EQ(settle(), 3 * kGiB);
  EXPECT_EQ(groups_[0].voters, ids({4, 6, 7}));
}

TEST_F(Planning, ADrainOnSlowDisksEndsAndRepeatsNoMove) {
  add_nodes("----");
  add_groups(5, 2 * kGiB, ids({1, 2, 3}));
  bytes_per_step_ = 20 * kMiB;
  node(3).is_fit = false;
  EXPECT_EQ(settle(), 10 * kGiB);
}

TEST_F(Planning, NearlyFullDisksMoveNothingAndADrainSaysSo) {
  add_nodes("------");
  add_groups(95, kGiB, ids({1, 2, 3}));
  add_groups(80, kGiB, ids({4, 5, 6}));
  EXPECT_EQ(settle(), 0u);
  node(1).is_fit = false;
  EXPECT_EQ(settle(), 0u);
  EXPECT_EQ(one_round().blocked.size(), 95u);
}

TEST_F(Planning, AZoneThatReturnsIsRepairedOnceAsFarAsItHasRoom) {
  add_nodes("abcab");
  add_groups(30, kGiB, ids({1, 2, 3}));
  node(3).is_removed = true;
  settle();
  EXPECT_EQ(bytes_on(3), 0u);
  add_nodes("c");
  node(6).foreign_bytes = 70 * kGiB;
  EXPECT_LE(settle(), 12 * kGiB);
  EXPECT_EQ(groups_in_three_zones(), 10u);
  node(6).foreign_bytes = 0;
  EXPECT_LE(settle(), 24 * kGiB);
  EXPECT_EQ(groups_in_three_zones(), 30u);
}

TEST_F(Planning, NoTargetOverfillsWhilePlannersChange) {
  add_nodes("----");
  add_groups(40, 100 * kMiB, ids({1, 2, 3}));
  node(3).is_fit = false;
  node(4).foreign_bytes = 80 * kGiB - 550 * kMiB;
  bytes_per_step_ = 5 * kMiB;
  for (int second = 0; second < 50; ++second) {
    if (second % 5 == 0) planner_ = Planner(now_ns_);
    step();
  }
  EXPECT_EQ(bytes_on(4), 500 * kMiB);
}

TEST_F(Planning, AnOrderCountsUntilItIsTakenForLost) {
  add_nodes("----");
  add_groups(2, kGiB, ids({1, 2, 3}));
  node(3).is_fit = false;
  const std::vector<Move> lost = next_orders();
  EXPECT_EQ(lost.size(), 1u);
  groups_[1].size_bytes *= 2;
  EXPECT_EQ(next_orders().size(), 0u);
  EXPECT_EQ(settle(), 3 * kGiB);
}

TEST_F(Planning, ATargetMayRestartButOneThatStaysDownIsReplaced) {
  begin_move();
  kill(4);
  for (int second = 0; second < 10; ++second) step();
  EXPECT_EQ(groups_[0].wish, ids({1, 2, 4}));
  settle();
  EXPECT_EQ(groups_[0].voters, ids({1, 2, 5}));
}

TEST_F(Planning, APinnedGroupGivesUpADeadTargetOnlyIfItHasToMove) {
  begin_move();
  groups_[0].pinned = node(3).is_fit = true;
  kill(4);
  for (int second = 0; second < 30; ++second) step();
  EXPECT_EQ(groups_[0].wish, ids({1, 2, 4}));
  node(3).is_fit = false;
  settle();
  EXPECT_EQ(groups_[0].voters, ids({1, 2, 5}));
}

TEST_F(Planning, ATargetThatFillsIsReplaced) {
  begin_move();
  node(4).foreign_bytes = node(4).disk_bytes;
  settle();
  EXPECT_EQ(groups_[0].voters, ids({1, 2, 5}));
}

TEST_F(Planning, DrainingTheTargetCancelsAMove) {
  begin_move();
  node(3).is_fit = true;
  node(4).is_fit = false;
  settle();
  EXPECT_EQ(groups_[0].voters, ids({1, 2, 3}));
}

TEST_F(Planning, ALateCancelToADeadNodeEndsOnALivingOne) {
  begin_move();
  settle();
  node(3).is_fit = true;
  follow({GroupId(1), groups_[0].stamp, ids({1, 2, 3})});
  kill(3);
  settle();
  EXPECT_EQ(groups_[0].wish, ids({1, 2, 4}));
}

TEST_F(Planning, ADeadNodeComesBeforeADrain) {
  add_nodes("-----");
  add_groups(1, 3 * kGiB, ids({1, 2, 3}));
  add_groups(1, 2 * kGiB, ids({1, 2, 4}));
  node(3).is_fit = node(4).is_fit = false;
  kill(4);
  const Plan plan = one_round();
  ASSERT_EQ(plan.orders.size(), 1u);
  EXPECT_EQ(plan.orders[0].group, GroupId(2));
}

TEST_F(Planning, TheOnlyTargetReplacesTheDeadNodeAndNotTheDrainedOne) {
  add_nodes("----");
  add_groups(1, kGiB, ids({1, 2, 3}));
  node(2).is_fit = node(3).is_fit = false;
  kill(2);
  settle();
  EXPECT_EQ(groups_[0].voters, ids({1, 3, 4}));
}

TEST_F(Planning, GroupsLeaveDisksThatOtherFilesFillAndReturnOnlyWithRoom) {
  add_nodes("------");
  create_groups(18, kMiB);
  groups_[0].pinned = true;
  const Ids pinned = groups_[0].voters;
  settle();
  const auto fill = [&](std::uint64_t percent) {
    node(4).foreign_bytes = node(5).foreign_bytes = percent * kGiB;
    return settle();
  };
  EXPECT_EQ(fill(89), 0u);
  fill(97);
  EXPECT_EQ(groups_on(4, 1) + groups_on(5, 1), 0);
  EXPECT_EQ(groups_[0].voters, pinned);
  EXPECT_EQ(fill(81), 0u);
  fill(70);
  for (std::uint32_t n = 1; n <= 6; ++n) EXPECT_EQ(groups_on(n), 9);
}

TEST_F(Planning, AFullDiskGivesUpOnlyWhatMakesRoom) {
  add_nodes("----");
  create_groups(40, 30 * kMiB);
  create_groups(4, 900 * kMiB);
  settle();
  // A tenth of this disk is less than two of the large groups.
  for (Machine& each : nodes_) each.disk_bytes = 16 * kGiB;
  node(1).foreign_bytes = node(1).disk_bytes * 91 / 100 - bytes_on(1);
  std::size_t leaving = 0;
  for (const Move& move : one_round().orders) leaving += move.reason == Reason::kFull;
  EXPECT_LE(leaving, 2u);
  settle();
  EXPECT_FALSE(is_nearly_full(members()[0]));
  EXPECT_GE(groups_on(1), 30);
}

TEST_F(Planning, AFullDiskWaitsForTheSpaceOfTheGroupsThatHaveLeft) {
  add_nodes("----");
  create_groups(48, kGiB);
  settle();
  const auto fill_and_count_leaving = [&] {
    const int before = groups_on(1);
    node(1).used_bytes_min = 90 * kGiB + kGiB / 2;
    node(1).foreign_bytes = node(1).used_bytes_min - bytes_on(1);
    settle();
    return before - groups_on(1);
  };
  EXPECT_EQ(fill_and_count_leaving(), 11);
  node(1).used_bytes_min = 0;
  EXPECT_EQ(settle(), 0u);
  EXPECT_EQ(fill_and_count_leaving(), 11);
  EXPECT_EQ(fill_and_count_leaving(), 0);
  now_ns_ += 300 * Planner::kPauseNs;
  EXPECT_EQ(fill_and_count_leaving(), 11);
}

/// Commands plan without that disk.
TEST_F(Planning, TheDiskOfANodeThatIsDownChangesNoPlan) {
  add_nodes("------");
  add_groups(30, 2 * kGiB, ids({1, 2, 3}));
  add_groups(30, kGiB / 2, ids({4, 5, 1}));
  kill(6);
  const auto plan_with = [&](std::uint64_t disk_bytes) {
    node(6).disk_bytes = disk_bytes;
    const Plan plan = one_round();
    return plan.orders.size() + plan.postponed;
  };
  const std::size_t moves = plan_with(0);
  EXPECT_GT(moves, 0u);
  EXPECT_EQ(plan_with(kGiB), moves);
  EXPECT_EQ(plan_with(1000 * kGiB), moves);
}

TEST_F(Planning, ANodeThatIsBrieflyDownMovesNothing) {
  for (int run = 0; run < 20; ++run) {
    nodes_.clear();
    groups_.clear();
    for (int n = 0; n < 6; ++n) add_nodes("-", (40 + random_() % 40) * kGiB);
    for (int i = 0; i < 200; ++i) add_groups(1, drawn_size(), ids({1, 2, 3}));
    settle();
    for (Machine& each : nodes_) {
      each.is_up = false;
      const Plan plan = one_round();
      EXPECT_EQ(plan.orders.size() + plan.postponed, 0u) << run << " " << each.id.value();
      each.is_up = true;
    }
  }
}

TEST_F(Planning, AnOrderWithoutEffectIsNewOnlyOnceForEachStampAndTarget) {
  add_nodes("-----");
  add_groups(1, kMiB, ids({1, 2, 3}));
  node(3).is_fit = node(5).is_fit = false;
  const auto orders_of_nine_seconds = [&] {
    std::string kinds;
    for (int second = 0; second < 9; ++second) {
      for (const Move& move : next_orders()) kinds += move.is_repeated ? 'r' : 'n';
    }
    return kinds;
  };
  EXPECT_EQ(orders_of_nine_seconds(), "nrr");
  std::swap(node(4).is_fit, node(5).is_fit);
  EXPECT_EQ(orders_of_nine_seconds(), "nrr");
  std::swap(node(4).is_fit, node(5).is_fit);
  EXPECT_EQ(orders_of_nine_seconds(), "rrr");
  groups_[0].stamp.index = groups_[0].stamp.index.next();
  EXPECT_EQ(orders_of_nine_seconds(), "nrr");
}

TEST_F(Planning, AGroupLeavesAFullNodeForAWorseZoneAndWhileAVoterIsDown) {
  add_nodes("abcab");
  add_groups(1, kMiB, ids({1, 2, 3}));
  kill(1);
  node(3).foreign_bytes = 95 * kGiB;
  EXPECT_EQ(settle(), kMiB);
  EXPECT_EQ(groups_on(3), 0);
  node(1).is_up = true;
  EXPECT_EQ(settle(), 0u);
  node(3).foreign_bytes = 0;
  settle();
  EXPECT_EQ(groups_in_three_zones(), 1u);
}

TEST_F(Planning, NewGroupsAvoidFullNodesIfAnotherHasRoom) {
  add_nodes("----");
  node(1).foreign_bytes = 91 * kGiB;
  node(2).foreign_bytes = 89 * kGiB;
  node(3).foreign_bytes = 99 * kGiB;
  EXPECT_EQ(nodes_to_avoid(members()), ids({3, 1}));
  node(4).foreign_bytes = 85 * kGiB;
  EXPECT_EQ(nodes_to_avoid(members()), Ids());
}

TEST_F(Planning, QueuesThatAreTrimmedInTurnMoveNothingOnNearlyEmptyDisks) {
  add_nodes("------");
  create_groups(24, 0);
  settle();
  for (std::size_t turn = 0; turn < 96; ++turn) {
    for (GroupReport& group : groups_) group.size_bytes += 80 * kMiB;
    groups_[turn % 24].size_bytes = 0;
    ASSERT_EQ(settle(), 0u) << turn;
  }
}

TEST_F(Planning, ANewNodeGetsItsShareOfEmptyGroupsBesideLargeOnes) {
  add_nodes("-----");
  create_groups(10, 10 * kGiB);
  create_groups(60, kMiB);
  settle();
  add_nodes("-");
  settle();
  EXPECT_GE(bytes_on(6), 40 * kGiB);
  EXPECT_GE(groups_on(6, 10), 27);
}

TEST_F(Planning, AGroupWithoutAReportDoesNotHoldUpTheShareOfANewNode) {
  add_nodes("----");
  add_groups(21, kMiB, ids({1, 2, 3}));
  groups_.back().stamp = {};
  settle();
  EXPECT_GE(groups_on(4), 14);
}

TEST_F(Planning, GroupsWithoutReportsMayBeOnTheEmptierNodes) {
  add_nodes("------");
  create_groups(24, kMiB);
  settle();
  for (GroupReport& group : groups_)
    group.stamp = group.names(NodeId(6)) ? LogStamp{} : group.stamp;
  EXPECT_EQ(settle(), 0u);
}

TEST_F(Planning, EachOrderNamesItsReasonAndTheFormerNodes) {
  const auto first_move = [&](const std::string& zones, int groups, std::uint64_t bytes,
                              const std::function<void()>& cause) {
    nodes_.clear();
    groups_.clear();
    planner_ = Planner(now_ns_ - Planner::kOrderNs);
    add_nodes(zones);
    add_groups(groups, bytes, ids({1, 2, 3}));
    cause();
    const Move move = next_orders().at(0);
    EXPECT_EQ(move.former, ids({1, 2, 3}));
    return move.reason;
  };
  EXPECT_EQ(first_move("----", 1, 0, [&] { node(3).is_removed = true; }), Reason::kLost);
  EXPECT_EQ(first_move("----", 1, 0, [&] { node(3).is_fit = node(3).is_up = false; }),
            Reason::kLost);
  EXPECT_EQ(first_move("----", 1, 0, [&] { node(3).is_fit = false; }), Reason::kDrained);
  EXPECT_EQ(first_move("----", 1, 0, [&] { node(3).foreign_bytes = 95 * kGiB; }), Reason::kFull);
  EXPECT_EQ(first_move("aabc", 1, 0, [] {}), Reason::kZones);
  EXPECT_EQ(first_move("----", 40, kGiB, [] {}), Reason::kBytes);
  EXPECT_EQ(first_move("----", 4, kGiB, [] {}), Reason::kCount);
}

class Topics : public Planning {
 protected:
  void create_topic(std::size_t partitions, std::uint64_t bytes = kMiB) {
    topics_.emplace_back(groups_.size(), partitions);
    create_groups(partitions, bytes);
  }

  /// Returns how far the copies of any topic on any filled node are from an even share.
  double worst_deviation() const {
    const auto nodes = static_cast<double>(std::ranges::count_if(nodes_, &Node::is_fit));
    double worst = 0;
    for (const auto& [first, count] : topics_) {
      for (const Node& each : nodes_) {
        const double share = each.is_fit ? 3 * static_cast<double>(count) / nodes : 0;
        worst = std::max(worst, std::abs(groups_on(each.id.value(), first, count) - share));
      }
    }
    return worst;
  }

  /// Random clusters, whose disks fill with other files, come to rest.
  void check_rest(std::uint64_t seed);

  std::vector<std::pair<std::size_t, std::size_t>> topics_;  // first position, and partitions
};

TEST_F(Topics, StayEvenWhileNodesAreFilledAndDrained) {
  for (const std::string zones : {"---", "abc"}) {
    nodes_.clear();
    groups_.clear();
    topics_.clear();
    add_nodes(zones);
    for (int step = 0; step < 6; ++step) {
      for (const std::size_t partitions : {12u, 1u, 6u, 24u, 3u, 9u})
        create_topic(partitions, (1 + random_() % 100) * kMiB);
      if (step < 3) add_nodes(zones);
      for (std::uint32_t n = 1; n <= 3 && step >= 4; ++n)
        node(n + 3 * static_cast<std::uint32_t>(step - 4)).is_fit = false;
      settle();
      EXPECT_LE(worst_deviation(), 2) << zones << " " << step;
    }
  }
}

TEST_F(Topics, ThatHaveNodesOfTheirOwnTradePlaces) {
  add_nodes("------");
  topics_ = {{0, 12}, {12, 12}};
  add_groups(12, 100 * kMiB, ids({1, 2, 3}));
  add_groups(12, kMiB, ids({4, 5, 6}));
  EXPECT_EQ(one_round().orders.at(0).reason, Reason::kSpread);
  settle();
  EXPECT_LE(worst_deviation(), 1);
  for (std::uint32_t n = 1; n <= 6; ++n) EXPECT_EQ(groups_on(n), 12);
}

TEST_F(Topics, TradePlacesBehindManyGroupsThatFindNoPartner) {
  add_nodes("---------");
  for (std::uint32_t n = 1; n <= 3; ++n) node(n).foreign_bytes = 85 * kGiB;
  add_groups(600, kMiB, ids({1, 2, 3}));
  for (int i = 0; i < 1200; ++i) {
    add_groups(1, kMiB, i % 2 == 0 ? ids({4, 5, 6}) : ids({7, 8, 9}));
    groups_.back().pinned = true;
  }
  add_groups(18, kMiB, ids({4, 5, 6}));
  add_groups(18, kMiB, ids({7, 8, 9}));
  ASSERT_EQ(one_round().orders.size(), 0u);
  for (int second = 0; second < 40; ++second) step();
  EXPECT_GE(groups_on(7, 1800, 18), 6);
}

TEST_F(Topics, ReachANodeThatWasDownAtTheirCreation) {
  add_nodes("------");
  create_groups(300, kMiB);
  kill(6);
  create_topic(12);
  node(6).is_up = true;
  create_groups(300, kMiB);
  settle();
  EXPECT_LE(worst_deviation(), 2);
}

TEST_F(Topics, ThatAreNewDoNotMove) {
  for (const std::string zones : {"----", "-------", "abcabc", "abcabcabcabc"}) {
    nodes_.clear();
    groups_.clear();
    add_nodes(zones);
    create_topic(400);
    EXPECT_EQ(settle(), 0u) << zones;
  }
}

/// --gtest_random_seed=N draws other clusters.
void Topics::check_rest(std::uint64_t seed) {
  random_.seed(1 + seed);
  for (int run = 0; run < 40; ++run) {
    SCOPED_TRACE(run);
    nodes_.clear();
    groups_.clear();
    bytes_per_step_ = run % 2 == 0 ? kGiB : 300 * kMiB;
    for (std::size_t n = 0, count = 4 + random_() % 9; n < count; ++n) {
      // One draw for each call: compilers evaluate arguments in different orders.
      const std::uint64_t disk_bytes = (8 + random_() % 24) * kGiB;
      add_nodes(std::string(1, run % 3 == 0 ? '-' : "abc"[random_() % 3]), disk_bytes);
      if (n < 2) continue;
      const std::uint64_t bytes = drawn_size() >> (random_() % 3 == 0 ? 10 : 0);
      create_topic(1 + random_() % 12, bytes);
    }
    bool overflows = false;
    for (int change = 0; change < 3; ++change) {
      Machine& one = nodes_[random_() % nodes_.size()];
      one.foreign_bytes = one.disk_bytes / 100 * (50 + random_() % 45);
      // If the files exceed the disk, its reading does not fall, and the planner waits for that.
      for (const Machine& each : nodes_)
        overflows |= each.foreign_bytes + bytes_on(each.id.value()) > each.disk_bytes;
      settle();
      for (int waits = 0; overflows && waits < 16; ++waits) {
        now_ns_ += FreedSpace::kWaitNs;
        settle();
      }
      const Plan plan = one_round();
      ASSERT_EQ(plan.orders.size() + plan.postponed, 0u) << describe(plan.orders);
    }
  }
}

TEST_F(Topics, AllRulesTogetherComeToRest) {
  check_rest(static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed)));
}

// With these seeds, a node gets a group because another one is to leave it later, and never does.
TEST_F(Topics, NoMoveForBytesReliesOnAPostponedOne) { check_rest(9); }
TEST_F(Topics, NoMoveForNumbersReliesOnAPostponedOne) { check_rest(15); }

TEST_F(Planning, EachGroupIsJudgedByItsOwnVoters) {
  add_nodes("abcabcd");
  add_groups(1, 0, ids({1, 2, 3}));
  add_groups(1, 0, ids({1, 4, 6}));
  add_groups(1, 0, ids({4, 5, 6}));
  const auto standing = [&](std::size_t i) {
    const Standing is = GroupJudge(members()).standing_of(groups_[i]);
    return std::string(is.lacks_majority, 'm') + std::string(is.lacks_copies, 'c') +
           std::string(is.is_in_one_zone, 'z');
  };
  node(4).is_up = node(5).is_up = false;
  EXPECT_EQ(standing(0), "");
  EXPECT_EQ(standing(1), "cz");
  EXPECT_EQ(standing(2), "mc");
  node(3).is_removed = true;
  EXPECT_EQ(standing(0), "");
  groups_[0].lagging = ids({3});
  EXPECT_EQ(standing(0), "c");
  groups_[0].outgoing = ids({1, 4, 5});
  EXPECT_EQ(standing(0), "mc");
  node(6).is_fit = node(7).is_fit = false;  // two zones leave no choice
  EXPECT_EQ(standing(1), "c");
  groups_[1].voters = ids({1});  // after `recover --lost`
  EXPECT_EQ(standing(1), "c");
}

}  // namespace
}  // namespace sluice::placement
