// Logs that nobody uses, in simulated clusters (engine/group/README.md, "Idle groups").
#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/client/constants.h"
#include "engine/session/fenced_writer.h"
#include "tests/sim/incident_cluster.h"
#include "tests/sim/recovery_run.h"
#include "tests/sim/session_process.h"

namespace sluice::sim {
namespace {

using Change = client::MembersOptions::Change;
using Nodes = IncidentCluster::Nodes;
using Holds = std::function<bool(const group::Group&)>;
constexpr Time kElection = IncidentCluster::kElection;

/// The client appends to the first groups all the time, and to the others once.
class IdleCluster {
 public:
  static constexpr std::uint32_t kBusy = 2;

  explicit IdleCluster(std::uint64_t seed, std::uint32_t count = 60, bool with_features = true,
                       std::size_t founders = 3)
      : scenario{.seed = seed, .shards = 2, .groups = kBusy, .faults = {}}, world(seed) {
    world.tracing = std::getenv("SLUICE_TRACE") != nullptr;
    cluster.idle = {.groups = 8, .after = 2 * kElection};
    nodes = cluster.found(founders, /*strict=*/false, with_features);
    end =
        cluster.change_members({.change = Change::kAddGroups, .token = 1, .groups = count}).groups;
    wait("the logs have leaders", has_leader);
    for (std::uint32_t id = kBusy; id < end; ++id) cluster.append_at_once(GroupId(id), 1);
    wait("the logs have entries",
         [](const group::Group& group) { return group.raft.commit_index() >= Index(2); });
    wait_until_idle();
  }
  ~IdleCluster() { EXPECT_EQ(world.violation(), ""); }

  static bool has_leader(const group::Group& group) { return group.raft.leader() != kNoNode; }

  /// Counts the copies on the running nodes, without those of the busy groups.
  [[nodiscard]] std::size_t count(const Holds& holds) const {
    std::size_t found = 0;
    for (const Node* const node : nodes) {
      if (node->state() != Node::State::kUp) continue;
      for (const shard::Shard* const shard : node->shards()) {
        if (shard == nullptr) continue;
        for (const auto& group : shard->groups().all())
          found += group->id.value() >= kBusy && holds(*group) ? 1u : 0u;
      }
    }
    return found;
  }
  [[nodiscard]] std::size_t copies() const {
    return (end - kBusy) * static_cast<std::size_t>(std::ranges::count_if(
                               nodes, [](Node* node) { return node->has_process(); }));
  }
  void wait(const std::string& what, const Holds& holds) {
    cluster.wait(what, [&] { return count(holds) == copies(); });
  }
  void wait_until_idle() {
    cluster.sleep(4 * kElection);
    wait("the logs are idle and available", [this](const group::Group& group) {
      const NodeId leader = group.raft.leader();
      return group.tier == group::Tier::kIdle && group.raft.at_rest() &&
             (leader == kNoNode || nodes.at(leader.value() - 1)->has_process());
    });
  }
  [[nodiscard]] std::uint64_t entries() const {
    std::uint64_t sum = 0;
    (void)count([&](const group::Group& group) {
      sum += group.raft.log().last_index().value();
      return true;
    });
    return sum;
  }
  [[nodiscard]] std::size_t dormant() const {
    return count([](const group::Group& group) { return group.raft.is_dormant(); });
  }

  void stop(Node& node) {
    node.stop();
    cluster.wait("a node has stopped", [&] { return !node.has_process(); });
  }
  void restart_each() {
    for (Node* const node : nodes) {
      node->id() == NodeId(2) ? node->kill() : stop(*node);
      if (node->id() != NodeId(1)) wait_until_idle();
      node->start();
      wait_until_idle();
    }
  }
  void make_dormant() {
    restart_each();
    cluster.check(dormant() == copies(), "a log that nobody uses has got a leader");
  }

  Scenario scenario;
  World world;
  IncidentCluster cluster{scenario, world};
  Nodes nodes;
  std::uint32_t end = kBusy;
};

constexpr GroupId kLog{7};

TEST(IdleLogs, ARollingRestartAddsNoEntry) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    IdleCluster idle(seed);
    const std::uint64_t entries = idle.entries();
    idle.make_dormant();
    idle.restart_each();
    EXPECT_EQ(idle.entries(), entries);
    idle.cluster.wait_for_service();
  }
}

TEST(IdleLogs, ARestartOfTheOnlyNodeAddsNoEntry) {
  IdleCluster idle(1, 60, /*with_features=*/true, /*founders=*/1);
  const std::uint64_t entries = idle.entries();
  idle.make_dormant();
  EXPECT_EQ(idle.entries(), entries);
  idle.cluster.append_at_once(kLog, 1);
  idle.cluster.wait_for_service(kLog);
  idle.cluster.stop_appends();
  idle.cluster.check_log(kLog);
}

TEST(IdleLogs, ARequestWakesOnlyItsLog) {
  IdleCluster idle(1);
  idle.make_dormant();
  const Time began = idle.world.now();
  idle.cluster.append_at_once(kLog, 1);
  idle.cluster.wait_for_service(kLog);
  EXPECT_LT(idle.world.now() - began, kElection);
  idle.wait_until_idle();
  EXPECT_EQ(idle.dormant(), idle.copies() - 3);
  idle.cluster.stop_appends();
  idle.cluster.check_log(kLog);
}

/// Returns the time that the answer has taken.
admin::Task<admin::Outcome<Time>> ask_for_end(admin::Cluster& link, GroupId group) {
  const std::uint64_t began_ns = link.io().now_ns();
  const client::LogEndOutcome end = co_await link.log_end(group);
  EXPECT_EQ(end.code, Errc::kOk);
  EXPECT_EQ(end.data_index, Index(2));
  co_return link.io().now_ns() - began_ns;
}

TEST(IdleLogs, TheEndOfADormantLogComesWithoutAPauseOfTheClient) {
  IdleCluster idle(1);
  idle.make_dormant();
  SessionProcess client(idle.cluster, 1);
  const auto time_of_end = [&](GroupId group) {
    return client.run<Time>([&](admin::Cluster& link) { return ask_for_end(link, group); }).value();
  };
  Time least = time_of_end(kLog);
  for (std::uint32_t id = kLog.value() + 1; id < kLog.value() + 8; ++id)
    least = std::min(least, time_of_end(GroupId(id)));
  EXPECT_LT(least, client::kPauseNs);
  client.end();
}

TEST(IdleLogs, BusyLogsFailOverFirstAndARequestJumpsTheQueue) {
  IdleCluster idle(1, 400);
  const GroupId last(idle.end - 1);
  idle.cluster.leader_of(last, idle.nodes).kill();
  const Time began = idle.world.now();
  idle.cluster.append_at_once(last, 1);
  std::size_t visited_most = 0;
  const auto watch = [&] {
    visited_most = std::max(visited_most, idle.count([](const group::Group& group) {
      return group.tier != group::Tier::kIdle;
    }));
  };
  idle.cluster.wait("the log is served", [&] {
    watch();
    return idle.cluster.acknowledged_at(last) > began;
  });
  EXPECT_LT(idle.world.now() - began, kElection);
  EXPECT_LE(visited_most, 2u);
  idle.cluster.wait("the cursor has come round", [&] {
    watch();
    return idle.dormant() > idle.copies() / 4;
  });
  EXPECT_LT(visited_most, idle.copies() / 2);
}

TEST(IdleLogs, AReturningNodeGetsWhatItHasMissed) {
  IdleCluster idle(1);
  Node& away = *idle.nodes[2];
  away.kill();
  idle.cluster.append_at_once(kLog, 1);
  idle.cluster.wait_for_service(kLog);
  idle.wait_until_idle();
  Node& leader = idle.cluster.leader_of(kLog, idle.nodes);
  idle.cluster.restart(leader);
  idle.wait_until_idle();
  const raft::Raft& dormant = *IncidentCluster::raft_of(leader, kLog);
  ASSERT_TRUE(dormant.is_dormant());
  const Index last = dormant.log().last_index();
  away.start();
  idle.wait_until_idle();
  EXPECT_GE(IncidentCluster::raft_of(away, kLog)->commit_index(), last);
}

TEST(IdleLogs, AfterARestartOfAllNodesTheyElectAndWithoutAMajorityTheyWait) {
  IdleCluster idle(1);
  for (Node* const node : idle.nodes) node->kill();
  idle.nodes[0]->start();
  idle.cluster.sleep(10 * kElection);
  idle.wait("the logs wait without ticks", [](const group::Group& group) {
    return group.tier == group::Tier::kIdle && !group.raft.is_available();
  });
  idle.nodes[1]->start();
  idle.wait_until_idle();
  EXPECT_EQ(idle.dormant(), 0u);
}

void add_voter(IdleCluster& idle) {
  Node& joined = *idle.nodes.emplace_back(&idle.cluster.join());
  idle.wait_until_idle();
  idle.cluster.change_members({.change = Change::kPromote, .node = joined.id()});
  idle.wait("the logs have four voters", [](const group::Group& group) {
    return group.raft.committed_configuration().configuration.voters.size() == 4;
  });
}

TEST(IdleLogs, ANewMemberGetsDormantLogs) {
  IdleCluster idle(1);
  idle.make_dormant();
  add_voter(idle);
}

TEST(IdleLogs, AnIdleLeaderFollowsAChangeOfMembers) {
  IdleCluster idle(1);
  add_voter(idle);
}

TEST(IdleLogs, ARemovedNodeIsReleasedFromDormantLogs) {
  IdleCluster idle(1);
  add_voter(idle);
  idle.make_dormant();
  Node& removed = *idle.nodes.back();
  idle.cluster.change_members({.change = Change::kRemove, .node = removed.id(), .voters = 3});
  idle.cluster.wait("the node may stop", [&] {
    return std::ranges::none_of(removed.shards(), &shard::Shard::takes_part);
  });
  removed.kill();
  idle.wait("the logs have three voters", [](const group::Group& group) {
    return group.raft.committed_configuration().configuration.voters.size() == 3;
  });
}

TEST(IdleLogs, ADormantLogIsTrimmedAndAnotherOneDeleted) {
  IdleCluster idle(1);
  idle.make_dormant();
  idle.cluster.trim(kLog, Index(3));
  SessionProcess client(idle.cluster, 1);
  const GroupId deleted(kLog.value() + 1);
  EXPECT_TRUE(
      client.run<void>([&](admin::Cluster& link) { return admin::delete_group(link, deleted); }));
  client.end();
  idle.cluster.wait("all copies have followed", [&] {
    return idle.count([&](const group::Group& group) { return group.id == deleted; }) == 0 &&
           idle.count([](const group::Group& group) { return group.first_index() == Index(3); }) ==
               3;
  });
}

TEST(IdleLogs, ALastSurvivorRecoversThem) {
  IdleCluster idle(1);
  idle.cluster.stop_appends();
  idle.cluster.sleep(kElection);
  for (Node* const lost : {idle.nodes[1], idle.nodes[2]}) lost->kill();
  idle.cluster.sleep(10 * kElection);
  const RecoveryRun run = run_recovery(idle.cluster, idle.nodes, {{NodeId(2), NodeId(3)}});
  ASSERT_TRUE(run.left && *run.left);
  idle.wait_until_idle();
  for (const shard::Shard* const shard : idle.nodes[0]->shards()) {
    shard->groups().activity().for_each_member([](NodeId node) { EXPECT_EQ(node, NodeId(1)); });
  }
  idle.cluster.check_log(kLog);
}

TEST(IdleLogs, TheRetentionOfADormantLogGoesOn) {
  IdleCluster idle(1);
  for (Node* const node : idle.nodes) node->next_config().retain_age_ns = 40 * kSecond;
  idle.make_dormant();
  idle.wait("the entries have expired",
            [](const group::Group& group) { return group.first_index() > Index(2); });
}

TEST(IdleLogs, AListenerGetsTheLeadersOfWhatItClaims) {
  IdleCluster idle(1);
  idle.make_dormant();
  idle.nodes[0]->claim({kLog});
  EXPECT_TRUE(idle.cluster.happens(5 * kElection, [&] {
    return IncidentCluster::raft_of(*idle.nodes[0], kLog)->role() == raft::Role::kLeader;
  }));
}

TEST(IdleLogs, BeforeTheUpgradeEachHasALeader) {
  IdleCluster idle(1, 60, /*with_features=*/false);
  idle.restart_each();
  EXPECT_EQ(idle.count(IdleCluster::has_leader), idle.copies());
}

TEST(IdleLogs, ANodeIsUnprovenUntilItsLastIdleLogIsProven) {
  IdleCluster idle(1);
  Node& node = *idle.nodes[2];
  node.next_config().fsync = {.kind = FsyncPolicy::Kind::kNever};
  idle.cluster.restart(node);
  idle.wait_until_idle();
  node.power_off();
  idle.cluster.network().power_on(node.number());
  node.start();
  const Holds is_unproven = [](const group::Group& group) { return group.raft.unproven(); };
  idle.cluster.wait("the node is up", [&] { return idle.count(is_unproven) > 0; });
  idle.cluster.wait("the node is proven", [&] { return !node.unproven(); });
  EXPECT_EQ(idle.count(is_unproven), 0u);
}

// --- memory ----------------------------------------------------------------------------------

std::size_t heap_bytes() {
  const struct mallinfo2 heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

/// Returns what the end of a node frees that has so many idle logs, each with a name and a writer.
std::size_t bytes_of_node(std::uint32_t logs) {
  IdleCluster idle(1, logs);
  idle.cluster.stop_appends();
  SessionProcess client(idle.cluster, 1);
  for (std::uint32_t id = IdleCluster::kBusy; id < idle.end; ++id) {
    const std::string name = "acme/orders/wal-" + std::to_string(id);
    const auto named = client.run<void>(
        [&](admin::Cluster& link) { return admin::set_name(link, GroupId(id), name); });
    std::shared_ptr<session::FencedWriter> writer;
    const auto opened = client.run<Index>([&](admin::Cluster& link) {
      writer = std::make_shared<session::FencedWriter>(link, GroupId(id));
      return writer->open();
    });
    idle.cluster.check(named && opened, "a log has no name, or no writer");
  }
  client.end();
  idle.cluster.sleep(20 * kSecond);
  Node& node = *idle.nodes[0];
  const std::size_t before = heap_bytes();
  idle.stop(node);
  return before - heap_bytes();
}

TEST(IdleLogs, OneWithAWriterTakesAtMostSixKiB) {
  if (heap_bytes() == 0) GTEST_SKIP() << "a sanitizer has replaced malloc";
  constexpr std::uint32_t kFew = 100, kMore = 700;
  const std::size_t few_bytes = bytes_of_node(kFew);
  const std::size_t each_bytes = (bytes_of_node(kMore) - few_bytes) / (kMore - kFew);
  std::printf("%zu bytes, of which %zu are the Group\n", each_bytes, sizeof(group::Group));
  EXPECT_LE(each_bytes, 6u << 10);
  EXPECT_GT(each_bytes, sizeof(group::Group));
}

}  // namespace
}  // namespace sluice::sim
