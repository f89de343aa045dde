// Readiness and fitness in whole clusters, one history for each rule. operations.cc mixes them.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string>

#include "tests/sim/fleet.h"
#include "tests/sim/redundancy.h"

namespace sluice::sim::arrival_test {
namespace {

/// Three voters with two groups that are everywhere, and four that are placed.
class Cloud : public ::testing::Test {
 protected:
  static constexpr Time kLate = 900 * kSecond;

  template <class History>
  void run(Time replace_after, History&& history) {
    scenario_.events_max = 200'000'000;
    world_.tracing = std::getenv("SLUICE_TRACE") != nullptr;
    cluster_.config().auto_membership = 3;
    cluster_.config().replace_after_ns = replace_after;
    fleet_.on_look = [this] { quorums_.look(fleet_.machines(), cluster_.groups()); };
    fleet_.on_verdict = [](const Pod&, const tools::Readiness::Verdict&) {};
    try {
      fleet_.found({"", "", ""});
      cluster_.add_groups(4, 3);
      wait_until_ready();
      history();
      cluster_.wait_for_service();
      cluster_.stop_appends();
      for (std::uint32_t group = 0; group < cluster_.groups(); ++group)
        cluster_.check_log(GroupId(group));
    } catch (const IncidentCluster::Ended&) {
    }
    EXPECT_EQ(world_.violation(), "") << fleet_.text();
  }

  void await(const std::string& what, const std::function<bool()>& condition) {
    cluster_.check(cluster_.happens(60 * kSecond, condition), "not in time: " + what);
  }
  void wait_until_ready() {
    await("all are ready", [this] { return fleet_.is_ready(); });
    quorums_.look(fleet_.machines(), cluster_.groups());
  }
  Pod& oldest() { return *fleet_.pods().front(); }
  Pod& add_node() { return fleet_.launch(fleet_.draw_free_machine(), ""); }
  NodeId destroy(Pod& pod) {
    const NodeId id = pod.id;
    fleet_.stop(pod, Fleet::Stop::kKill);
    fleet_.destroy(pod);
    return id;
  }
  void check_replaced(NodeId node) {
    wait_until_ready();
    cluster_.check(!quorums_.have_voter(node), "all are ready, and a group needs an absent node");
  }
  void hang(Pod& pod) { pod.node->machine().disk_stalled_until = world_.now() + kLate; }

  Scenario scenario_{.seed = 1, .shards = 2, .groups = 2, .faults = {}};
  World world_{scenario_.seed};
  IncidentCluster cluster_{scenario_, world_, Fleet::kMachines};
  Fleet fleet_{world_, cluster_};
  Quorums quorums_;
};

TEST_F(Cloud, ANewNodeIsReadyWhenNoGroupNeedsTheAbsentOne) {
  run(kLate, [this] {
    for (int step = 0; step < 3; ++step) {
      const NodeId gone = destroy(oldest());
      add_node();
      check_replaced(gone);
    }
  });
}

TEST_F(Cloud, ANodeStaysNewOverARestart) {
  run(kLate, [this] {
    const NodeId gone = destroy(oldest());
    Pod& pod = add_node();
    await("it runs", [&] { return IncidentCluster::admission_of(*pod.node) != nullptr; });
    fleet_.stop(pod, Fleet::Stop::kKill);
    pod.shall_run = true;
    check_replaced(gone);
  });
}

TEST_F(Cloud, ANodeThatWasReadyHurriesNothingAfterItsRestart) {
  run(kLate, [this] {
    Pod& spare = add_node();
    wait_until_ready();
    cluster_.sleep(15 * kSecond);
    const std::uint64_t changes = quorums_.changes();
    fleet_.stop(oldest(), Fleet::Stop::kSignal);
    fleet_.stop(spare, Fleet::Stop::kKill);  // an orderly stop would wait for its placed groups
    spare.shall_run = true;
    cluster_.sleep(15 * kSecond);
    cluster_.check(spare.is_ready() && quorums_.changes() == changes, "a restart moves something");
  });
}

TEST_F(Cloud, AStopWaitsUntilASpareHasTheVotesThatItsQuorumsLack) {
  run(kLate, [this] {
    add_node();
    wait_until_ready();
    destroy(oldest());
    cluster_.sleep(kSecond);
    const Time asked = world_.now();
    fleet_.stop(oldest(), Fleet::Stop::kSignal);
    cluster_.check(world_.now() < asked + 15 * kSecond, "a stop waits until its limit");
    const std::string problem = quorums_.problem_without(fleet_.taken());
    cluster_.check(problem.empty(), problem);
  });
}

TEST_F(Cloud, AStopDoesNotWaitWithoutASpareOrWhenAllNodesStop) {
  run(kLate, [this] {
    const auto stop_all = [this] {
      const Time asked = world_.now();
      for (Pod* const pod : fleet_.pods()) fleet_.stop(*pod, Fleet::Stop::kSignal);
      cluster_.check(world_.now() < asked + 5 * kSecond, "a stop waits in vain");
      for (Pod* const pod : fleet_.pods()) pod->shall_run = true;
      wait_until_ready();
    };
    stop_all();
    add_node();
    wait_until_ready();
    fleet_.stop(oldest(), Fleet::Stop::kSignal);
    for (Pod* const pod : fleet_.pods()) {
      pod->shall_run = false;
      if (pod->node->has_process()) pod->node->stop_when_relieved();
    }
    stop_all();
  });
}

TEST_F(Cloud, ANewNodeOutwaitsTheLossOfTheMajority) {
  run(3 * kSecond, [this] {
    const NodeId gone = destroy(oldest());
    Pod& pod = add_node();
    await("it runs", [&] { return IncidentCluster::admission_of(*pod.node) != nullptr; });
    fleet_.stop(oldest(), Fleet::Stop::kKill);
    cluster_.check(!cluster_.happens(30 * kSecond, [&] { return pod.is_ready(); }),
                   "a new node is ready without a majority");
    oldest().shall_run = true;
    check_replaced(gone);
  });
}

TEST_F(Cloud, AVolumeThatReturnsTakesItsVotesBackBeforeItIsReady) {
  run(kLate, [this] {
    Pod& pod = oldest();
    const Pod former = pod;
    fleet_.stop(pod, Fleet::Stop::kKill);
    const auto volume = cluster_.change_disk(*former.node, nullptr);
    fleet_.destroy(pod);
    Pod& empty = fleet_.launch(*former.node, "");
    check_replaced(former.id);
    const NodeId successor = destroy(empty);
    (void)cluster_.change_disk(*former.node, volume.get());
    fleet_.launch(*former.node, "").id = former.id;
    check_replaced(successor);
  });
}

TEST_F(Cloud, ASuccessorAtTheAddressOfAnAbsentNodeIsNoRefusal) {
  run(kLate, [this] {
    Node& machine = *oldest().node;
    const NodeId gone = destroy(oldest());
    fleet_.launch(machine, "");
    check_replaced(gone);
    cluster_.sleep(3 * kSecond);
    for (const Pod* const pod : fleet_.pods()) {
      std::optional<std::uint64_t> refused;
      pod->node->shards().front()->mailbox().ask_figures(
          [&](const Figures& figures) { refused = figures.of(Figure::kPeersRefused); });
      await("it has its figures", [&] { return refused.has_value(); });
      cluster_.check(refused == 0u, "a replaced node raises the alert for refusals");
    }
  });
}

TEST_F(Cloud, AVoterWithAHungDiskIsUnreadyAndGivesWayToASpareThatWorks) {
  run(15 * kSecond, [this] {
    add_node();
    wait_until_ready();
    hang(oldest());
    await("the voter is replaced", [&] { return !quorums_.have_voter(oldest().id); });
    cluster_.check(!oldest().is_ready(), "a node with a hung disk is ready");
  });
}

TEST_F(Cloud, ASpareWithAHungDiskGetsNoVote) {
  run(3 * kSecond, [this] {
    Pod& spare = add_node();
    wait_until_ready();
    hang(spare);
    await("the spare has no replica", [&] { return !quorums_.have_voter(spare.id); });
    cluster_.sleep(10 * kSecond);
    fleet_.stop(oldest(), Fleet::Stop::kKill);
    for (int look = 0; look < 50; ++look, cluster_.sleep(200 * kMs)) {
      for (const client::Member& member : cluster_.change_members({}).members) {
        cluster_.check(member.node != spare.id || member.state == client::Member::State::kLearner,
                       "a spare with a hung disk gets a vote");
      }
    }
  });
}

}  // namespace
}  // namespace sluice::sim::arrival_test
