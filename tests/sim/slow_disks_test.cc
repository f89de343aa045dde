// Slow disks make a slow cluster, never a dead one (engine/raft/README.md, "Slow disks"). The
// clients have their default time-outs.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/incident_cluster.h"

namespace sluice::sim::slow_disks_test {
namespace {

using Nodes = IncidentCluster::Nodes;
constexpr Time kElection = IncidentCluster::kElection;
constexpr std::uint32_t kGroups = 4;

struct Load {
  std::uint32_t window = 1;  // entries in flight for each group
  std::size_t entry_bytes = 8;
  Time pause = 10 * kMs;  // at most, between an outcome and the next entry
  bool has_producer = false;
  std::uint32_t groups = kGroups;
};

/// A client that appends to each group.
class Writers final : private client::Events {
 public:
  Writers(IncidentCluster& cluster, const Nodes& nodes, const Load& load)
      : load_(load), process_(cluster.add_command_process()) {
    std::vector<std::string> addresses;
    for (const Node* const node : nodes) addresses.push_back(node->config().listen);
    process_.on_sent = [this](const Socket&, std::span<const std::byte> bytes) {
      sent_bytes += bytes.size();
    };
    process_.spawn([this, addresses](SimIo& io) { run(io, addresses); });
  }
  ~Writers() override {
    process_.kill();
    process_.on_sent = nullptr;
  }

  std::uint64_t acknowledged = 0, failed = 0, sent_bytes = 0;

 private:
  void run(SimIo& io, const std::vector<std::string>& addresses) {
    std::string what;
    const auto client =
        client::Client::make({.nodes = addresses, .cluster_name = "sim"}, io, *this, what).value();
    const std::vector<std::byte> entry(load_.entry_bytes);
    std::vector<std::uint64_t> sequences(load_.groups);
    for (;; io.run_once()) {
      if (pause_.pending()) continue;
      for (std::uint32_t group = 0; group < load_.groups; ++group) {
        for (; in_flight_[group] < load_.window; ++in_flight_[group]) {
          client::AppendOptions options{.group = GroupId(group)};
          if (load_.has_producer) {
            options.producer = ProducerId(7);
            options.sequence = Sequence(++sequences[group]);
          }
          client->append(group, options, entry);
        }
      }
      client->flush();
      io.timer(pause_, io.now_ns() + load_.pause);
    }
  }
  void on_pause(std::int32_t) {}
  void on_append(std::uint64_t group, const client::AppendOutcome& outcome) override {
    --in_flight_[group];
    ++(outcome.status == client::Status::kOk ? acknowledged : failed);
  }

  Load load_;
  Process& process_;
  std::vector<std::uint32_t> in_flight_ = std::vector<std::uint32_t>(load_.groups);
  io::Completion pause_{io::Completion::bind<&Writers::on_pause>(this)};
};

class SlowCluster {
 public:
  SlowCluster(const Scenario& scenario, World& world)
      : cluster(scenario, world), nodes(cluster.found(scenario.nodes, /*strict=*/false)) {
    cluster.stop_appends();
    cluster.sleep(2 * kElection);
  }

  /// With `varies`, a flush takes between half of `flush` and one and a half times as long.
  static void slow_down(const Nodes& some, Time flush, bool varies = false) {
    for (Node* const node : some) {
      IoTimes& times = node->machine().times;
      times.spread = varies ? 1 : 0;
      times.durable_write = times.sync = varies ? flush : 2 * flush;
    }
  }
  [[nodiscard]] Node& leader() { return cluster.leader_of(GroupId(0), nodes); }
  [[nodiscard]] Nodes all_but(const Node& one) const {
    Nodes others = nodes;
    std::erase(others, &one);
    return others;
  }
  /// The sum over the groups.
  [[nodiscard]] std::uint64_t terms() const {
    std::uint64_t sum = 0;
    for (std::uint32_t group = 0; group < kGroups; ++group) {
      Term highest;
      for (const Node* const node : nodes) {
        const raft::Raft* const raft = IncidentCluster::raft_of(*node, GroupId(group));
        if (raft != nullptr) highest = std::max(highest, raft->term());
      }
      sum += highest.value();
    }
    return sum;
  }
  /// True if each group has a leader among these nodes that has committed an entry.
  [[nodiscard]] static bool is_led(const Nodes& some) {
    for (std::uint32_t group = 0; group < kGroups; ++group) {
      const auto leads = [group](const Node* node) {
        const raft::Raft* const raft = IncidentCluster::raft_of(*node, GroupId(group));
        return raft != nullptr && raft->role() == raft::Role::kLeader &&
               raft->log().has(raft->commit_index(), raft->term());
      };
      if (std::ranges::none_of(some, leads)) return false;
    }
    return true;
  }
  /// The part of one entry per group and flush that is acknowledged in the next 20 flushes.
  [[nodiscard]] double share_of_disks(const Writers& writers, Time flush) {
    constexpr std::uint32_t kFlushes = 20;
    const std::uint64_t before = writers.acknowledged;
    cluster.sleep(kFlushes * flush);
    return static_cast<double>(writers.acknowledged - before) / (kFlushes * kGroups);
  }

  IncidentCluster cluster;
  const Nodes nodes;
};

/// Runs the test with three and with five nodes, and with flushes of 0.8 s and of 3 s.
/// $SLUICE_SLOW_SEEDS repeats that with more seeds.
void for_clusters(const std::function<void(SlowCluster&, Time flush)>& test) {
  const char* const wanted = std::getenv("SLUICE_SLOW_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 4;
  for (std::uint64_t seed = 0; seed < seeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Scenario scenario;
    scenario.nodes = seed % 4 < 2 ? 3 : 5;
    scenario.shards = 1;
    scenario.groups = kGroups;
    World world(seed + 1);
    try {
      SlowCluster slow(scenario, world);
      test(slow, seed % 2 == 0 ? 800 * kMs : 3 * kSecond);
    } catch (const IncidentCluster::Ended&) {
      FAIL() << world.violation();
    }
  }
}

TEST(SlowDisks, WhenAllDisksBecomeSlowTheLeadersStayAndClientsGetNearlyEachFlush) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {});
    slow.cluster.sleep(kSecond);
    const std::uint64_t terms = slow.terms();
    SlowCluster::slow_down(slow.nodes, flush);
    slow.cluster.sleep(5 * flush);
    EXPECT_GE(slow.share_of_disks(writers, flush), 0.8);
    EXPECT_EQ(slow.terms(), terms);
  });
}

TEST(SlowDisks, FlushesThatVaryMoveNoLeader) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {});
    SlowCluster::slow_down(slow.nodes, flush, /*varies=*/true);
    slow.cluster.sleep(20 * flush);
    const std::uint64_t terms = slow.terms();
    EXPECT_GE(slow.share_of_disks(writers, flush), 0.25);
    EXPECT_EQ(slow.terms(), terms);
  });
}

TEST(SlowDisks, AClusterStartsOnSlowDisks) {
  for_clusters([](SlowCluster& slow, Time flush) {
    for (Node* const node : slow.nodes) node->kill();
    SlowCluster::slow_down(slow.nodes, flush);
    for (Node* const node : slow.nodes) node->start();
    ASSERT_TRUE(slow.cluster.happens(40 * flush, [&] { return SlowCluster::is_led(slow.nodes); }));
    const Writers writers(slow.cluster, slow.nodes, {});
    EXPECT_GE(slow.share_of_disks(writers, flush), 0.5);
  });
}

TEST(SlowDisks, ALeaderThatDiesOnSlowDisksIsReplaced) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {});
    SlowCluster::slow_down(slow.nodes, flush);
    slow.cluster.sleep(5 * flush);
    Node& leader = slow.leader();
    const Nodes others = slow.all_but(leader);
    leader.power_off();
    ASSERT_TRUE(slow.cluster.happens(30 * flush, [&] { return SlowCluster::is_led(others); }));
    EXPECT_GE(slow.share_of_disks(writers, flush), 0.5);
  });
}

TEST(SlowDisks, OneSlowDiskIsEnoughIfTheMajorityNeedsIt) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {});
    const auto half = static_cast<std::ptrdiff_t>(slow.nodes.size() / 2);
    const Nodes left(slow.nodes.begin() + half, slow.nodes.end());
    for (Node* const node : Nodes(slow.nodes.begin(), slow.nodes.begin() + half)) node->kill();
    SlowCluster::slow_down({left.front()}, flush);
    slow.cluster.sleep(20 * flush);
    EXPECT_GE(slow.share_of_disks(writers, flush), 0.5);
  });
}

TEST(SlowDisks, ALeaderWhoseDiskAloneHangsStepsDownAfterTwoTimeOuts) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {});
    SlowCluster::slow_down(slow.nodes, flush);
    slow.cluster.sleep(5 * flush);
    SlowCluster::slow_down(slow.nodes, 200 * kUs);
    slow.cluster.sleep(5 * flush);
    Node& leader = slow.leader();
    leader.machine().disk_stalled_until = ~Time{0} / 2;
    const raft::Raft& raft = *IncidentCluster::raft_of(leader, GroupId(0));
    EXPECT_TRUE(slow.cluster.happens(2 * kElection + 100 * kMs,
                                     [&] { return raft.role() != raft::Role::kLeader; }));
    const Nodes others = slow.all_but(leader);
    EXPECT_TRUE(slow.cluster.happens(6 * kElection, [&] { return SlowCluster::is_led(others); }));
  });
}

/// The write that hangs is of another group, so only the node can tell the leader of it.
TEST(SlowDisks, AStallBeforeAHangKeepsNoLeader) {
  for_clusters([](SlowCluster& slow, Time) {
    Node& leader = slow.leader();
    const raft::Raft& raft = *IncidentCluster::raft_of(leader, GroupId(0));
    const Index last = raft.log().last_index();
    SlowCluster::slow_down(slow.nodes, 8 * kSecond);
    slow.cluster.append_at_once(GroupId(0), 1);
    slow.cluster.sleep(kSecond);
    SlowCluster::slow_down(slow.nodes, 200 * kUs);
    ASSERT_TRUE(slow.cluster.happens(8 * kSecond, [&] { return raft.durable_index() > last; }));
    ASSERT_EQ(raft.role(), raft::Role::kLeader);
    leader.machine().disk_stalled_until = ~Time{0} / 2;
    slow.cluster.append_at_once(GroupId(1), 1);
    const raft::Raft& other = *IncidentCluster::raft_of(leader, GroupId(1));
    ASSERT_TRUE(slow.cluster.happens(
        kElection, [&] { return other.log().last_index() > other.durable_index(); }));
    EXPECT_TRUE(slow.cluster.happens(2 * kElection + 100 * kMs,
                                     [&] { return raft.role() != raft::Role::kLeader; }));
  });
}

TEST(SlowDisks, ALeaderWhoseDiskHangsAmongSlowOnesIsReplaced) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {.groups = 1});
    SlowCluster::slow_down(slow.nodes, flush);
    slow.cluster.sleep(10 * flush);
    Node& leader = slow.leader();
    leader.machine().disk_stalled_until = ~Time{0} / 2;
    const Nodes others = slow.all_but(leader);
    EXPECT_TRUE(slow.cluster.happens(40 * flush, [&] { return SlowCluster::is_led(others); }));
  });
}

TEST(SlowDisks, FollowersThatHaveNoRoomUntilTheirNextFlushKeepTheirLeaders) {
  for_clusters([](SlowCluster& slow, Time flush) {
    const Writers writers(slow.cluster, slow.nodes, {.window = 64, .entry_bytes = 3000});
    const std::uint64_t terms = slow.terms();
    SlowCluster::slow_down(slow.nodes, flush, /*varies=*/true);
    slow.cluster.sleep(40 * flush);
    EXPECT_EQ(slow.terms(), terms);
  });
}

TEST(SlowDisks, AClientDoesNotTakeASlowLeaderForDead) {
  for_clusters([](SlowCluster& slow, Time) {
    constexpr std::size_t kEntryBytes = 2000;
    SlowCluster::slow_down(slow.nodes, 2 * kSecond);
    const Writers writers(slow.cluster, slow.nodes,
                          {.entry_bytes = kEntryBytes, .has_producer = true});
    slow.cluster.sleep(30 * kSecond);
    const std::uint64_t sent_once = (writers.acknowledged + kGroups) * kEntryBytes;
    EXPECT_LT(writers.sent_bytes, sent_once + sent_once / 4);
    EXPECT_EQ(writers.failed, 0u);
  });
}

TEST(SlowDisks, TheMarkOfAnIdleLogDelaysNoClientThatPauses) {
  for_clusters([](SlowCluster& slow, Time) {
    SlowCluster::slow_down(slow.nodes, 3 * kSecond);
    const Writers writers(slow.cluster, slow.nodes, {.pause = 4 * kSecond, .groups = 1});
    slow.cluster.sleep(30 * kSecond);
    const std::uint64_t failed = writers.failed, acknowledged = writers.acknowledged;
    slow.cluster.sleep(40 * kSecond);
    EXPECT_EQ(writers.failed, failed);
    EXPECT_EQ(writers.acknowledged, acknowledged + 10);
  });
}

TEST(SlowDisks, NoLeadershipMovesForTheSakeOfBalance) {
  for_clusters([](SlowCluster& slow, Time flush) {
    for (Node* const node : slow.nodes) {
      node->kill();
      node->next_config().spread_leaders = true;
    }
    SlowCluster::slow_down(slow.nodes, flush);
    for (Node* const node : slow.nodes) node->start();
    {
      // A busy disk moves no leader anyway, and a short slow spell is forgotten.
      const Writers writers(slow.cluster, slow.nodes, {});
      slow.cluster.sleep(40 * flush + 70 * kSecond);
    }
    const std::uint64_t terms = slow.terms();
    slow.cluster.sleep(60 * kSecond);
    EXPECT_EQ(slow.terms(), terms);
  });
}

}  // namespace
}  // namespace sluice::sim::slow_disks_test
