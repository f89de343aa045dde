// Where the groups of listeners get their leaders, in simulated clusters: at their creation, and
// after a restart (engine/shard/README.md, "Which node leads").
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <vector>

#include "tests/sim/incident_cluster.h"

namespace sluice::sim {
namespace {

using Nodes = IncidentCluster::Nodes;
constexpr Time kElection = IncidentCluster::kElection;

/// A cluster that spreads its leaders. The subject is the groups after group 0.
class ListenerCluster {
 public:
  ListenerCluster(const Scenario& scenario, World& world)
      : cluster(scenario, world),
        nodes(cluster.found(scenario.nodes, /*strict=*/false)),
        world_(world),
        shards_(scenario.shards) {
    for (Node* const node : nodes) node->next_config().spread_leaders = true;
    restart();
    cluster.wait_for_service();
  }

  void restart() {
    for (Node* const node : nodes) node->kill();
    for (Node* const node : nodes) node->start();
    cluster.wait("the nodes vote", [&] {
      return std::ranges::all_of(nodes, [](Node* node) { return IncidentCluster::votes(*node); });
    });
  }

  /// The listeners of these nodes claim all groups that exist now.
  void claim(const Nodes& listeners) {
    std::vector<GroupId> groups;
    for (std::uint32_t id = 0; id < groups_; ++id) groups.emplace_back(id);
    for (Node* const node : listeners) node->claim(groups);
    cluster.sleep(kElection);
  }

  /// Returns the time of the request.
  Time create(std::uint32_t count) {
    const Time began = world_.now();
    groups_ =
        cluster
            .change_members(
                {.change = client::MembersOptions::Change::kAddGroups, .token = 1, .groups = count})
            .groups;
    return began;
  }

  [[nodiscard]] Time since(Time began) const { return world_.now() - began; }
  [[nodiscard]] Time now() const { return world_.now(); }

  [[nodiscard]] NodeId preferred(GroupId group, const Nodes& among) const {
    group::Members members{.self = kNoNode, .voters = {}, .shards = shards_};
    for (const Node* const node : among) members.voters.push_back(node->id());
    return group::preferred_node(group, members);
  }

  [[nodiscard]] static bool has_new_groups(const Node& node) {
    return IncidentCluster::raft_of(node, GroupId(1)) != nullptr;
  }

  /// Counts the groups that one of `leaders` leads, and for which `fits` holds there.
  [[nodiscard]] static std::size_t count_led(
      const Nodes& leaders, const std::function<bool(const group::Group&)>& fits = nullptr) {
    std::size_t count = 0;
    for (const Node* const node : leaders) {
      for (const shard::Shard* const shard : node->shards()) {
        for (const auto& group : shard->groups().all()) {
          const bool leads = group->id != GroupId(0) && group->raft.role() == raft::Role::kLeader;
          count += leads && (!fits || fits(*group)) ? 1u : 0u;
        }
      }
    }
    return count;
  }
  [[nodiscard]] static std::size_t count_in_first_term(const Nodes& leaders) {
    return count_led(leaders, [](const group::Group& one) { return one.raft.term() == Term(1); });
  }
  [[nodiscard]] std::size_t count_at_preferred(const Nodes& leaders) const {
    return count_led(leaders, [&](const group::Group& one) {
      return one.raft.leader() == preferred(one.id, nodes);
    });
  }
  void wait_for_leaders(const Nodes& leaders) {
    cluster.wait("all groups have leaders", [&] { return count_led(leaders) == groups_ - 1; });
  }

  IncidentCluster cluster;
  const Nodes nodes;

 private:
  World& world_;
  std::uint32_t shards_;
  std::uint32_t groups_ = 1;
};

void for_seeds(std::uint64_t count, std::uint32_t nodes,
               const std::function<void(ListenerCluster&)>& test) {
  for (std::uint64_t seed = 1; seed <= count; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Scenario scenario;
    scenario.nodes = nodes;
    scenario.shards = 1 + seed % 2;
    World world(seed);
    try {
      ListenerCluster cluster(scenario, world);
      test(cluster);
    } catch (const IncidentCluster::Ended&) {
      FAIL() << world.violation();
    }
  }
}

/// A node makes new groups when it has written the file of the members. Its log must not wait for a
/// new segment meanwhile, so the appends stop.
void delay_new_groups(IncidentCluster& cluster, const Nodes& late, Time each_operation) {
  cluster.stop_appends();
  cluster.sleep(kSecond);
  for (Node* const node : late) {
    node->machine().times.name = each_operation;
    node->machine().times.spread = 1;
  }
}

TEST(Leaders, NewGroupsStartAtTheirPreferredNodesAtOnceAndStay) {
  for (const std::uint32_t size : {3u, 5u}) {
    for_seeds(4, size, [](ListenerCluster& c) {
      c.claim(c.nodes);
      const Time began = c.create(30);
      c.wait_for_leaders(c.nodes);
      EXPECT_LT(c.since(began), kElection / 2);
      for (Node* const node : c.nodes) c.claim({node});
      c.cluster.sleep(25 * kSecond);
      EXPECT_EQ(c.count_at_preferred(c.nodes), 30u);
      EXPECT_EQ(c.count_in_first_term(c.nodes), 30u);
    });
  }
}

TEST(Leaders, TheOthersShareTheNewGroupsOfANodeThatIsDownOrHasNoListener) {
  for (const bool is_down : {true, false}) {
    for_seeds(4, 3, [&](ListenerCluster& c) {
      const Nodes listeners{c.nodes[0], c.nodes[2]};
      c.claim(is_down ? c.nodes : listeners);
      if (is_down) c.nodes[1]->kill();
      c.cluster.sleep(4 * kElection);
      c.cluster.wait_for_service();
      const Time began = c.create(36);
      c.wait_for_leaders(listeners);
      EXPECT_LT(c.since(began), kElection);
      c.claim(listeners);
      c.cluster.sleep(25 * kSecond);
      EXPECT_EQ(c.count_in_first_term(listeners), 36u);
      EXPECT_EQ(c.count_led({listeners[0]}), 18u);
    });
  }
}

TEST(Leaders, APreferredNodeThatGetsTheGroupsLongBeforeTheOthersWins) {
  for_seeds(4, 3, [](ListenerCluster& c) {
    c.claim(c.nodes);
    delay_new_groups(c.cluster, {c.nodes[1], c.nodes[2]}, 3 * kElection);
    const Time began = c.create(30);
    c.cluster.wait("a majority has the groups",
                   [&] { return c.has_new_groups(*c.nodes[1]) || c.has_new_groups(*c.nodes[2]); });
    ASSERT_GT(c.since(began), 4 * kElection);
    c.wait_for_leaders(c.nodes);
    EXPECT_EQ(c.count_at_preferred({c.nodes[0]}), 10u);
  });
}

TEST(Leaders, TheFirstElectionWaitsForAVoterThatIsALittleLate) {
  for_seeds(4, 3, [](ListenerCluster& c) {
    c.claim(c.nodes);
    Node& late = *c.nodes[2];
    delay_new_groups(c.cluster, {&late}, kElection / 10);
    c.create(30);
    ASSERT_FALSE(c.has_new_groups(late));
    c.cluster.wait("a group has a leader", [&] { return c.count_led(c.nodes) > 0; });
    EXPECT_TRUE(c.has_new_groups(late));
    c.wait_for_leaders(c.nodes);
    EXPECT_EQ(c.count_at_preferred(c.nodes), 30u);
  });
}

TEST(Leaders, ANodeWhoseDiskHangsDelaysOnlyItsOwnGroupsAndGetsThemLater) {
  for_seeds(4, 3, [](ListenerCluster& c) {
    c.claim(c.nodes);
    const Nodes healthy{c.nodes[0], c.nodes[1]};
    c.nodes[2]->machine().disk_stalled_until = c.now() + 10 * kSecond;
    c.cluster.sleep(5 * kSecond);  // group 0 may need another leader
    const Time began = c.create(30);
    c.cluster.wait("the healthy nodes lead", [&] { return c.count_at_preferred(healthy) == 20; });
    EXPECT_LT(c.since(began), kElection);
    c.wait_for_leaders(healthy);
    c.claim(c.nodes);
    c.cluster.wait("all are in place", [&] { return c.count_at_preferred(c.nodes) == 30; });
    EXPECT_EQ(c.count_in_first_term(c.nodes), 20u);
  });
}

TEST(Leaders, WithoutListenersNewGroupsStartAtOnceToo) {
  for_seeds(2, 3, [](ListenerCluster& c) {
    const Time began = c.create(30);
    c.wait_for_leaders(c.nodes);
    EXPECT_LT(c.since(began), kElection / 2);
    EXPECT_EQ(c.count_at_preferred(c.nodes), 30u);
  });
}

TEST(Leaders, AfterARestartOfAllNodesClaimedGroupsReturnTogether) {
  for_seeds(2, 3, [](ListenerCluster& c) {
    c.claim(c.nodes);
    c.create(300);
    c.wait_for_leaders(c.nodes);
    const Time began = c.now();
    c.restart();
    c.cluster.sleep(3 * kSecond);
    c.claim({c.nodes[0]});
    c.cluster.wait("the first listener leads all",
                   [&] { return c.count_led({c.nodes[0]}) == 300; });
    c.claim(c.nodes);
    c.cluster.wait("all are in place", [&] { return c.count_at_preferred(c.nodes) == 300; });
    EXPECT_LT(c.since(began), 20 * kSecond);
  });
}

}  // namespace
}  // namespace sluice::sim
