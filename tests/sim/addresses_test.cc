// Nodes that start at other addresses than the catalogue lists (engine/shard/ADMISSION.md).
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/incident_cluster.h"

namespace sluice::sim::addresses {
namespace {

using Change = client::MembersOptions::Change;
using Nodes = IncidentCluster::Nodes;

constexpr Time kElection = IncidentCluster::kElection;

std::vector<std::string> addresses_of(const Nodes& nodes) {
  std::vector<std::string> addresses;
  for (const Node* node : nodes) addresses.push_back(node->config().listen);
  return addresses;
}

/// Runs `history` with three voters and some learners, and checks the logs after it.
template <class History>
void run(std::uint64_t seed, std::size_t learners, History&& history) {
  Scenario scenario{.seed = seed, .shards = 2, .groups = 2, .faults = {}};
  World world(seed);
  world.tracing = std::getenv("SLUICE_TRACE") != nullptr;
  IncidentCluster cluster(scenario, world, 10);
  try {
    Nodes nodes = cluster.found(3, /*strict=*/false);
    while (nodes.size() < 3 + learners) nodes.push_back(&cluster.join());
    cluster.sleep(kSecond);
    history(cluster, nodes);
    cluster.wait_for_service();
    cluster.stop_appends();
    for (std::uint32_t group = 0; group < cluster.groups(); ++group)
      cluster.check_log(GroupId(group));
  } catch (const IncidentCluster::Ended&) {
  }
  EXPECT_EQ(world.violation(), "") << "seed " << seed;
}

/// As `sluice serve --seeds` does.
void start_with_seeds(Node& node, const Nodes& seeds) {
  node.next_config().address = node.config().listen;
  node.next_config().seeds = addresses_of(seeds);
  node.start();
}

/// Takes the disks to other machines. Those that are left behind have no power.
void carry(IncidentCluster& cluster, const Nodes& from, const Nodes& to) {
  std::vector<std::shared_ptr<const Disk::Backup>> disks;
  std::vector<NodeId> ids;
  for (Node* const node : from) {
    ids.push_back(node->id());
    disks.push_back(cluster.change_disk(*node, nullptr));
    cluster.network().power_off(node->number());
  }
  for (std::size_t i = 0; i < to.size(); ++i) {
    (void)cluster.change_disk(*to[i], disks[i].get());
    to[i]->join_as(ids[i], {});
  }
}

void announce(IncidentCluster& cluster, const Node& node) {
  cluster.wait(node.name() + " has announced its address", [&] {
    const client::MembersOptions move{
        .change = Change::kMove, .node = node.id(), .address = node.config().listen};
    return cluster.ask_members(move).code == Errc::kOk;
  });
}

bool is_stale(const Node& node) {
  const shard::NodeAdmission* const admission = IncidentCluster::admission_of(node);
  return admission != nullptr && admission->is_rolled_back();
}

TEST(Addresses, AllNodesMoveAtOnceAndFindEachOtherThroughASeedThatDoesNotVote) {
  run(1, 1, [](IncidentCluster& cluster, const Nodes& old) {
    Nodes nodes;
    while (nodes.size() < old.size()) nodes.push_back(&cluster.add_node());
    carry(cluster, old, nodes);
    for (Node* const node : nodes) start_with_seeds(*node, {nodes.back()});
    cluster.sleep(10 * kSecond);
    cluster.stop_appends();
    cluster.restart_client(addresses_of({nodes.back()}));
    cluster.resume_appends();
    cluster.wait_for_service();
    for (const Node* const node : nodes) announce(cluster, *node);
  });
}

TEST(Addresses, NodesTakeEachOthersAddressesInAnyOrder) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    run(seed, seed % 3, [seed](IncidentCluster& cluster, const Nodes& old) {
      Nodes nodes = old;
      std::ranges::rotate(nodes, nodes.begin() + 1);
      if (seed % 2 == 0) Random(seed).shuffle(std::span(nodes));
      carry(cluster, old, nodes);
      for (Node* const node : nodes) start_with_seeds(*node, {});
      cluster.wait_for_service();
      for (const Node* const node : nodes) announce(cluster, *node);
      cluster.stop_appends();
      cluster.wait_until_equal(nodes);
      cluster.resume_appends();
    });
  }
}

TEST(Addresses, AProgramThatHasGotTheOldAddressAndSaysNothingHidesNoNode) {
  run(1, 0, [](IncidentCluster& cluster, Nodes nodes) {
    Node& moved = cluster.add_node();
    carry(cluster, {nodes[2]}, {&moved});
    cluster.network().power_on(nodes[2]->number());
    ASSERT_TRUE(cluster.network().listen(nodes[2]->number(), 7000));
    start_with_seeds(moved, {});
    nodes[2] = &moved;
    cluster.stop_appends();
    cluster.wait_until_equal(nodes);
    moved.kill();  // Its peers turn to the listed address, and the other one is no news any more.
    cluster.sleep(3 * kSecond);
    moved.start();
    nodes[0]->kill();
    cluster.resume_appends();
  });
}

TEST(Addresses, AConnectedClientHearsOfAnUnlistedAddress) {
  run(1, 1, [](IncidentCluster& cluster, const Nodes& nodes) {
    cluster.stop_appends();
    for (const Node* const node : nodes) (void)cluster.status_of(*node);
    Node& moved = cluster.add_node();
    carry(cluster, {nodes[3]}, {&moved});
    start_with_seeds(moved, {});
    cluster.sleep(6 * kSecond);
    (void)cluster.status_of(moved);  // it may fail with the former connection
    cluster.check(cluster.status_of(moved).reachable, "a client does not find a node");
    cluster.resume_appends();
  });
}

TEST(Addresses, AnOldCopyIsNotUsedAtAnUnlistedAddress) {
  run(1, 0, [](IncidentCluster& cluster, const Nodes& nodes) {
    const IncidentCluster::Copy copy = cluster.take_copy(*nodes[2]);
    cluster.wait_for_witnesses(*nodes[2], copy, {nodes[0], nodes[1]});
    Node& moved = cluster.add_node();
    carry(cluster, {nodes[2]}, {&moved});
    cluster.roll_back(moved, copy);
    start_with_seeds(moved, nodes);
    cluster.wait("the copy is known as stale", [&] { return is_stale(moved); });
    cluster.check(!cluster.happens(20 * kSecond, [&] { return !is_stale(moved); }),
                  "an old copy has taken the place of a node that may still exist");
    announce(cluster, moved);
    cluster.wait("the copy has caught up", [&] { return IncidentCluster::votes(moved); });
  });
}

/// Node 3 is an old copy, and node 2 has missed the same entries. Only node 1 knows better.
void leave_one_witness(IncidentCluster& cluster, const Nodes& nodes) {
  nodes[1]->kill();
  const IncidentCluster::Copy copy = cluster.take_copy(*nodes[2]);
  cluster.wait_for_witnesses(*nodes[2], copy, {nodes[0]});
  cluster.wait_for_service();
  cluster.stop_appends();
  nodes[0]->kill();
  cluster.roll_back(*nodes[2], copy);
}

void check_that_it_has_waited(IncidentCluster& cluster, const Node& copy) {
  cluster.wait("the copy is known as stale", [&] { return is_stale(copy); });
  cluster.check(!IncidentCluster::admission_of(copy)->record().may_have_lost,
                "an old copy took part before it had heard its witness");
}

TEST(Addresses, AnOldCopyThatHasMovedWaitsForALateWitness) {
  run(1, 0, [](IncidentCluster& cluster, const Nodes& nodes) {
    leave_one_witness(cluster, nodes);
    for (Node* const node : nodes)
      node->next_config().listen = "m" + std::to_string(node->number()) + ":7001";
    for (Node* const node : {nodes[1], nodes[2]}) start_with_seeds(*node, nodes);
    cluster.restart_client(addresses_of(nodes));
    cluster.resume_appends();
    cluster.sleep(7 * kElection);
    start_with_seeds(*nodes[0], nodes);
    check_that_it_has_waited(cluster, *nodes[2]);
  });
}

/// The same, but only the witness has moved. It runs, and its dials get no answer for a while.
TEST(Addresses, AnOldCopyWaitsForAWitnessThatHasMoved) {
  for (Time late = 0; late < 2500 * kMs; late += 500 * kMs) {
    run(1, 0, [late](IncidentCluster& cluster, const Nodes& nodes) {
      leave_one_witness(cluster, nodes);
      for (const Node* const node : {nodes[1], nodes[2]})
        cluster.network().power_off(node->number());
      nodes[0]->next_config().listen = "m0:7001";
      start_with_seeds(*nodes[0], {nodes[0]});
      cluster.sleep(4 * kSecond + late);
      for (Node* const node : {nodes[1], nodes[2]}) {
        cluster.network().power_on(node->number());
        start_with_seeds(*node, {nodes[1], nodes[2]});
      }
      cluster.resume_appends();
      check_that_it_has_waited(cluster, *nodes[2]);
    });
  }
}

TEST(Addresses, AJoinAtTheFormerAddressOfALearnerDoesNotRemoveIt) {
  run(1, 1, [](IncidentCluster& cluster, const Nodes& nodes) {
    Node& moved = cluster.add_node();
    carry(cluster, {nodes[3]}, {&moved});
    start_with_seeds(moved, {});
    cluster.sleep(3 * kSecond);
    moved.kill();  // before it has announced the address
    const client::MembersOutcome joined = cluster.change_members(
        {.change = Change::kJoin, .address = nodes[3]->config().listen, .token = 77});
    cluster.check(joined.members.at(3).state == client::Member::State::kLearner,
                  "a learner that has moved was removed");
  });
}

TEST(Addresses, TheListedAddressWinsIfBothLeadToTheNode) {
  run(1, 1, [](IncidentCluster& cluster, const Nodes& nodes) {
    Node& learner = *nodes[3];
    learner.next_config().address = "m03:7000";
    for (Time down = 0; down < 2 * kSecond; down += 150 * kMs) {
      learner.kill();
      cluster.sleep(down);
      learner.start();
      cluster.sleep(3 * kSecond);
      const auto taken = cluster.ask_members(
          {.change = Change::kMove, .node = NodeId(2), .address = learner.config().listen});
      cluster.check(taken.code == Errc::kInvalidRequest, "the listed address seems to be free");
    }
  });
}

}  // namespace
}  // namespace sluice::sim::addresses
