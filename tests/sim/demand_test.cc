// Scripted histories of fsync policies and demands, with power failures. DurabilityChecks watches
// each step.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "tests/sim/outage_cluster.h"
#include "tests/sim/placed_cluster.h"

namespace sluice::sim {
namespace {

constexpr GroupId kPayments(1), kTelemetry(2);

class Demands : public PlacedCluster {
 protected:
  using Nodes = IncidentCluster::Nodes;

  /// All three groups share one stream on each node.
  void begin(std::uint64_t own_policy, std::uint32_t nodes = 3) {
    cluster_.config().fsync = FsyncPolicy::from_setting(own_policy);
    cluster_.config().shards = 1;
    start(nodes);
    cluster_.add_groups(1, /*replicas=*/0);
    cluster_.wait_for_service();
  }

  void demand(GroupId group, bool always = true) {
    outage_.change({.change = Change::kSetFsync, .group = group, .always = always});
  }
  client::MembersOutcome set_policy(std::uint64_t policy, std::uint32_t trial_ms = 0) {
    return outage_.change({.change = Change::kConfigure,
                           .settings = {{ClusterSetting::kFsync, policy}},
                           .trial_ms = trial_ms});
  }
  void wait_for_demand(GroupId group, const Nodes& some) {
    cluster_.wait("the nodes have the demand",
                  [&] { return OutageCluster::have_demand(group, some); });
  }

  Nodes all_but(const Node& one) const {
    Nodes others = nodes_;
    std::erase(others, &one);
    return others;
  }
  Node& follower_of(GroupId group) { return *all_but(cluster_.leader_of(group, nodes_)).front(); }
  const raft::Raft& raft(const Node& node, GroupId group) {
    cluster_.wait(node.name() + " is up",
                  [&] { return IncidentCluster::raft_of(node, group) != nullptr; });
    return *IncidentCluster::raft_of(node, group);
  }
  bool has_demand(const Node& node, GroupId group) {
    return raft(node, group).configuration().configuration.demand.any();
  }
  bool elects(GroupId group, const Nodes& some) {
    return cluster_.happens(10 * kElection, [&] {
      return std::ranges::any_of(some, [&](const Node* node) {
        const raft::Raft* const raft = IncidentCluster::raft_of(*node, group);
        return raft != nullptr && raft->role() == raft::Role::kLeader;
      });
    });
  }
  static std::uint64_t policy_of(const Node& node) {
    return node.shards().front()->commit().fsync().to_setting();
  }
  bool can_lose_entries(const Node& node) { return outage_.checks().can_lose_entries(node); }

  /// The node hears from nobody after its start, so its log is as the disk had it.
  void restart_alone(Node& node) {
    outage_.cut_power({&node});
    cluster_.cut({&node}, all_but(node));
    outage_.start({&node});
  }
  void survive_an_outage() {
    outage_.cut_power(nodes_);
    cluster_.mend();
    outage_.start(nodes_);
    outage_.check_logs();
  }

  OutageCluster outage_{world_, cluster_, nodes_};
};

TEST_F(Demands, AGroupWithAlwaysBesideABusyOneWithNeverLosesNothing) {
  begin(kFsyncAlways);
  outage_.confirm(set_policy(kFsyncNever));
  demand(kPayments);
  std::uint64_t lost = 0;
  // An entry is lost only if it misses all three disks.
  for (std::size_t round = 0; round < 9 || (lost == 0 && round < 90); ++round) {
    wait_for_demand(kPayments, nodes_);
    for (int burst = 0; burst < 10; ++burst) {
      cluster_.append_at_once(kTelemetry, 50);
      cluster_.sleep(20 * kMs);
    }
    const Index payments = raft(cluster_.leader_of(kPayments, nodes_), kPayments).commit_index();
    const Index telemetry = raft(cluster_.leader_of(kTelemetry, nodes_), kTelemetry).commit_index();
    ASSERT_EQ(outage_.checks().safe_index(kPayments), payments);

    outage_.cut_power(nodes_);
    Node& late = *nodes_[round % 3];
    outage_.start(all_but(late));
    ASSERT_TRUE(elects(kPayments, all_but(late)));
    ASSERT_TRUE(elects(GroupId(0), all_but(late)));
    cluster_.wait_for_service(kPayments);
    ASSERT_FALSE(elects(kTelemetry, all_but(late)));

    cluster_.cut({&late}, all_but(late));
    outage_.start({&late});
    Index left;
    for (const Node* const each : nodes_)
      left = std::max(left, raft(*each, kTelemetry).log().last_index());
    if (left < telemetry) lost += telemetry - left;
    cluster_.mend();
    outage_.check_logs();
  }
  EXPECT_GT(lost, 0u) << "the outages must be such that a weak group loses entries";
}

TEST_F(Demands, ADemandProtectsTheEntriesBeforeIt) {
  begin(kFsyncNever);
  cluster_.stop_appends();
  cluster_.append_at_once(kPayments, 100);
  cluster_.stop_appends();
  Node& leader = cluster_.leader_of(kPayments, nodes_);
  const Index acknowledged = raft(leader, kPayments).commit_index();
  ASSERT_TRUE(can_lose_entries(leader));

  demand(kPayments);
  EXPECT_GT(outage_.checks().safe_index(kPayments), acknowledged);
  survive_an_outage();
}

TEST_F(Demands, TheCatalogueIsDurableOnceTheClusterHasAPolicy) {
  begin(kFsyncNever);
  outage_.confirm(set_policy(kFsyncNever));
  outage_.change(
      {.change = Change::kConfigure, .settings = {{ClusterSetting::kCommitBytes, 8192}}});
  EXPECT_TRUE(outage_.checks().committed_demand(GroupId(0)).by_cluster);
  EXPECT_FALSE(outage_.checks().committed_demand(kTelemetry).any());
  survive_an_outage();
  EXPECT_EQ(cluster_.change_members({}).settings.at(ClusterSetting::kCommitBytes), 8192u);
}

TEST_F(Demands, ACutOffMinorityWithAWeakPolicyDoesNotDelayAlways) {
  begin(kFsyncNever);
  Node& apart = cluster_.leader_of(kPayments, nodes_);
  cluster_.cut({&apart}, all_but(apart));
  outage_.confirm(set_policy(kFsyncAlways));
  cluster_.wait_for_service();
  ASSERT_EQ(policy_of(apart), kFsyncNever);

  outage_.cut_power(nodes_);
  outage_.start(all_but(apart));
  outage_.check_logs();
}

TEST_F(Demands, ACutOffMajorityWithAWeakPolicyDoesNotConfirmAlways) {
  begin(kFsyncNever, 5);
  move(kPayments, ids({3, 4, 5}));
  const Nodes founders{&node(1), &node(2), &node(3)}, apart{&node(4), &node(5)};
  // The client hears of the leader from a founder, so it has to know it before the cut.
  while (&cluster_.leader_of(kPayments, nodes_) == &node(3)) cluster_.restart(node(3));
  cluster_.wait_for_service();
  cluster_.cut(apart, founders);
  Node& leader = cluster_.leader_of(kPayments, apart);
  const client::MembersOutcome outcome = set_policy(kFsyncAlways);
  cluster_.sleep(5 * kElection);
  cluster_.wait_for_service(kPayments);
  ASSERT_TRUE(can_lose_entries(leader));
  EXPECT_TRUE(outage_.is_confirmed(kTelemetry, outcome));
  EXPECT_FALSE(outage_.is_confirmed(kPayments, outcome));

  const Index acknowledged = raft(leader, kPayments).commit_index();
  cluster_.mend();
  outage_.confirm(outcome);
  EXPECT_GT(outage_.checks().safe_index(kPayments), acknowledged);
  survive_an_outage();
}

/// The voters are killed before they have stored the catalogue, and then reach no other node.
TEST_F(Demands, ALeaderWithAnOlderCatalogueEndsNoConfirmedDemand) {
  begin(kFsyncNever, 5);
  move(kPayments, ids({3, 4, 5}));
  cluster_.stop_appends();
  cluster_.sleep(5 * kElection);
  const Nodes others{&node(1), &node(2)}, voters{&node(3), &node(4), &node(5)};
  for (Node* const voter : voters) voter->machine().times.name = 600 * kSecond;
  const client::MembersOutcome outcome = set_policy(kFsyncAlways);
  outage_.confirm(outcome);
  wait_for_demand(kPayments, voters);

  cluster_.cut(voters, others);
  for (Node* const voter : voters) {
    voter->machine().times.name = IoTimes{}.name;
    cluster_.restart(*voter);
  }
  cluster_.resume_appends();
  cluster_.wait_for_service(kPayments);
  cluster_.sleep(5 * kElection);
  Node& leader = cluster_.leader_of(kPayments, voters);
  ASSERT_LT(cluster_.status_of(leader).members_revision, outcome.revision);
  ASSERT_EQ(policy_of(leader), kFsyncNever);
  EXPECT_TRUE(has_demand(leader, kPayments));
  survive_an_outage();
}

TEST_F(Demands, ADemandMovesWithItsGroup) {
  begin(kFsyncNever, 5);
  demand(kPayments);
  move(kPayments, ids({3, 4, 5}));
  const Nodes newcomers{&node(4), &node(5)};
  wait_for_demand(kPayments, newcomers);

  outage_.cut_power(nodes_);
  outage_.start(newcomers);
  EXPECT_TRUE(elects(kPayments, newcomers));
  survive_an_outage();
}

TEST_F(Demands, TheEndOfADemandIsDurableBeforeEntriesCountFromMemory) {
  begin(kFsyncNever);
  demand(kPayments);
  wait_for_demand(kPayments, nodes_);
  demand(kPayments, /*always=*/false);
  cluster_.wait_for_service(kPayments);
  Node& leader = cluster_.leader_of(kPayments, nodes_);
  ASSERT_TRUE(can_lose_entries(leader));

  restart_alone(leader);
  EXPECT_FALSE(has_demand(leader, kPayments));
  EXPECT_TRUE(raft(leader, kPayments).unproven());
  survive_an_outage();
}

TEST_F(Demands, TheTruncationOfADemandIsDurableBeforeEntriesCountFromMemory) {
  begin(kFsyncNever);
  cluster_.stop_appends();
  Node& old = cluster_.leader_of(kPayments, nodes_);
  cluster_.cut({&old}, all_but(old));
  ASSERT_NE(
      cluster_
          .ask_members(
              {.change = Change::kSetFsync, .timeout_ms = 100, .group = kPayments, .always = true})
          .code,
      Errc::kOk);
  ASSERT_TRUE(has_demand(old, kPayments));
  const Index at = raft(old, kPayments).configuration().index;
  ASSERT_GE(raft(old, kPayments).durable_index(), at);

  (void)cluster_.leader_of(kPayments, all_but(old));
  cluster_.mend();
  cluster_.resume_appends();
  cluster_.wait("the old leader acknowledges the new one's entries", [&] {
    const raft::Raft& own = *IncidentCluster::raft_of(old, kPayments);
    return !own.configuration().configuration.demand.any() && own.durable_index() > at;
  });

  restart_alone(old);
  EXPECT_FALSE(has_demand(old, kPayments));
  EXPECT_TRUE(raft(old, kPayments).unproven());
  survive_an_outage();
}

TEST_F(Demands, TheStartOfALogIsDurableBeforeItCounts) {
  begin(kFsyncNever);
  Node& away = follower_of(kPayments);
  away.kill();
  demand(kPayments);
  demand(kPayments, /*always=*/false);
  cluster_.wait_for_service(kPayments);
  cluster_.stop_appends();
  Node& leader = cluster_.leader_of(kPayments, all_but(away));
  const Index first = raft(leader, kPayments).commit_index();
  cluster_.trim(kPayments, first);
  cluster_.wait("the leader has trimmed", [&] {
    return IncidentCluster::raft_of(leader, kPayments)->log().first_index() == first;
  });

  away.start();
  cluster_.wait("the node acknowledges the start", [&] {
    const raft::Raft* const own = IncidentCluster::raft_of(away, kPayments);
    return own != nullptr && own->durable_index() >= first;
  });
  restart_alone(away);
  EXPECT_EQ(raft(away, kPayments).log().first_index(), first);
  survive_an_outage();
}

TEST_F(Demands, AWeakPolicyWaitsForTheRunMark) {
  begin(kFsyncAlways);
  Node& slow = follower_of(kTelemetry);
  slow.machine().times.name = kElection;  // it has no file `run` yet
  set_policy(kFsyncNever);
  cluster_.sleep(kElection / 2);
  EXPECT_EQ(policy_of(slow), kFsyncAlways);
  cluster_.wait("the node acknowledges from memory", [&] { return can_lose_entries(slow); });

  slow.machine().times = {};
  restart_alone(slow);
  EXPECT_TRUE(raft(slow, kTelemetry).unproven());
  survive_an_outage();
}

TEST_F(Demands, AlwaysWaitsForASyncOfTheChunksOfAWeakPolicy) {
  begin(kFsyncNever);
  for (Node* const each : nodes_) {
    each->machine().times.sync = kElection;
    each->machine().times.spread = 0;
    ASSERT_TRUE(can_lose_entries(*each));
  }
  const Index acknowledged = raft(cluster_.leader_of(kPayments, nodes_), kPayments).commit_index();
  const client::MembersOutcome outcome = set_policy(kFsyncAlways);
  EXPECT_FALSE(outage_.is_confirmed(kPayments, outcome));
  outage_.confirm(outcome);
  EXPECT_GT(outage_.checks().safe_index(kPayments), acknowledged);
  for (Node* const each : nodes_) each->machine().times = {};
  cluster_.sleep(kElection);

  // The mark no longer says weak.
  restart_alone(node(1));
  (void)raft(node(1), kPayments);
  EXPECT_FALSE(node(1).unproven());
  survive_an_outage();
}

TEST_F(Demands, ATrialWeakensOnlyTheGroupsOfABenchmark) {
  begin(kFsyncAlways);
  outage_.change({.change = Change::kSetOwner,
                  .group = kTelemetry,
                  .owner = {GroupOwner::Kind::kBenchmark, "run"}});
  set_policy(kFsyncNever, /*trial_ms=*/5000);
  wait_for_demand(kPayments, nodes_);
  for (const Node* const node : nodes_) {
    EXPECT_EQ(policy_of(*node), kFsyncNever);
    EXPECT_FALSE(has_demand(*node, kTelemetry));
  }
  cluster_.sleep(5000 * kMs);
  cluster_.wait("the demand ends with the trial", [&] { return !has_demand(node(1), kPayments); });
}

/// A trial ends without a leader. Each durable write takes 700 ms: first the run mark, and beside
/// it the vote.
TEST_F(Demands, AVoteInFlightDuringAChangeToAWeakPolicyBecomesDurable) {
  cluster_.config().commit_wait_us = 0;
  cluster_.config().writes_inflight_max = 16;
  begin(kFsyncNever);
  cluster_.stop_appends();
  Node& leader = cluster_.leader_of(kPayments, nodes_);
  Node& voter = follower_of(kPayments);
  set_policy(kFsyncAlways, /*trial_ms=*/2000);
  cluster_.sleep(1900 * kMs);
  ASSERT_EQ(policy_of(voter), kFsyncAlways);
  voter.machine().times.durable_write = 1400 * kMs;
  voter.machine().times.spread = 0;
  cluster_.sleep(150 * kMs);
  leader.kill();
  cluster_.wait("the policy is weak", [&] { return policy_of(voter) == kFsyncNever; });
  const raft::Raft& own = raft(voter, kPayments);
  const raft::HardState vote = own.hard_state();
  ASSERT_NE(vote.vote, kNoNode);
  ASSERT_NE(own.durable_hard_state(), vote);

  voter.machine().times = {};
  // A further election may have begun meanwhile.
  const auto keeps_vote = [&](const raft::HardState& state) {
    return state == vote || state.term > vote.term;
  };
  EXPECT_TRUE(
      cluster_.happens(2 * kElection, [&] { return keeps_vote(own.durable_hard_state()); }));
  restart_alone(voter);
  EXPECT_TRUE(keeps_vote(raft(voter, kPayments).hard_state()));
  survive_an_outage();
}

}  // namespace
}  // namespace sluice::sim
