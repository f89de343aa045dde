// Subscriptions and named standbys in simulated clusters.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/admin/standbys.h"
#include "engine/session/commit_waits.h"
#include "engine/session/fenced_writer.h"
#include "engine/session/replay.h"
#include "engine/session/tenures.h"
#include "tests/sim/feed_standby.h"
#include "tests/sim/session_process.h"
#include "wire/writers.h"

namespace sluice::sim {
namespace feeds {

using io::Task;
using session::Outcome;

Task<Outcome<void>> open_writer(admin::Cluster& link, GroupId group) {
  const auto writer = std::make_shared<session::FencedWriter>(link, group);
  const Outcome<Index> end = co_await writer->open();
  if (!end) co_return std::unexpected(end.error());
  co_return Outcome<void>();
}

/// Returns the place of the next record of the log's writer.
Task<Outcome<client::AppendOptions>> next_place(admin::Cluster& link, GroupId group) {
  const client::LogEndOptions question{group, kWriterProducer, /*with_epochs=*/true};
  const client::LogEndOutcome end = co_await link.log_end(question);
  if (end.code != Errc::kOk) co_return link.failure(group, end.code);
  co_return client::AppendOptions{.group = group,
                                  .producer = kWriterProducer,
                                  .sequence = end.producer.value().next,
                                  .epoch = end.producer.value().epoch};
}

Task<Outcome<void>> append_at(admin::Cluster& link, client::AppendOptions place, std::string text) {
  const client::AppendOutcome outcome = co_await link.append(place, std::as_bytes(std::span(text)));
  if (outcome.code != Errc::kOk) co_return link.failure(place.group, outcome.code);
  co_return Outcome<void>();
}

Task<Outcome<Index>> trim_all(admin::Cluster& link, GroupId group) {
  const client::LogEndOutcome end = co_await link.log_end(group);
  if (end.code != Errc::kOk) co_return link.failure(group, end.code);
  const client::TrimOutcome outcome = co_await link.trim(group, end.commit_index.next());
  if (outcome.code != Errc::kOk) co_return link.failure(group, outcome.code);
  co_return outcome.first_index;
}

Task<Outcome<void>> keep_only(admin::Cluster& link, GroupId group, Retention rule) {
  const client::TrimOutcome outcome = co_await link.set_retention(group, rule);
  if (outcome.code != Errc::kOk) co_return link.failure(group, outcome.code);
  co_return Outcome<void>();
}

/// Three nodes, a primary whose calls are repeated until they succeed, and a standby.
class Tenants {
 public:
  static constexpr std::size_t kClientMachine = IncidentCluster::kNodesMax;
  struct Log {
    GroupId group{};
    std::uint64_t records = 0;
  };

  explicit Tenants(std::uint64_t seed)
      : scenario_{.seed = seed, .shards = 2, .groups = 2, .faults = {}} {
    world.tracing = std::getenv("SLUICE_TRACE") != nullptr;
  }

  /// Returns the violation.
  template <class Story>
  std::string run(Story story) try {
    nodes = cluster.found(founders, /*strict=*/false);
    cluster.stop_appends();
    primary.emplace(cluster, 0);
    standby.emplace(cluster, world, 1);
    story();
    cluster.mend();
    standby->end();
    primary->end();
    return world.violation();
  } catch (const IncidentCluster::Ended&) {
    return world.violation();
  }

  template <class T, class Begin>
  Outcome<T> insist(Begin begin) {
    std::optional<Outcome<T>> outcome;
    cluster.wait("a call succeeds",
                 [&] { return outcome.emplace(primary->run<T>(begin)).has_value(); });
    return std::move(*outcome);
  }

  /// Before run().
  void let_logs_idle() { cluster.idle = {.groups = 1, .after = 2 * IncidentCluster::kElection}; }

  GroupId create(const std::string& name, std::uint32_t replicas = 0) {
    const GroupId group = *insist<GroupId>(
        [&](admin::Cluster& link) { return admin::open_group(link, name, replicas); });
    (void)insist<void>([&](admin::Cluster& link) { return open_writer(link, group); });
    logs[name] = {group};
    return group;
  }

  void append(const std::string& name, std::uint64_t count = 1) {
    Log& log = logs.at(name);
    client::AppendOptions place = *insist<client::AppendOptions>(
        [&](admin::Cluster& link) { return next_place(link, log.group); });
    for (; count > 0; --count, place.sequence = place.sequence.next()) {
      const std::string text = record_text(log.group, log.records++);
      (void)insist<void>([&](admin::Cluster& link) { return append_at(link, place, text); });
    }
  }

  void remove(const std::string& name) {
    standby->gone[logs.at(name).group] = name;
    logs.erase(name);
    cluster.wait("a log is deleted", [&] {
      const auto outcome =
          primary->run<void>([&](admin::Cluster& link) { return admin::delete_named(link, name); });
      return outcome || outcome.error().code == Errc::kUnknownGroup;
    });
  }

  void rename(const std::string& from, const std::string& to) {
    const Log log = logs[to] = logs.extract(from).mapped();
    (void)insist<void>([&](admin::Cluster& link) { return admin::set_name(link, log.group, to); });
  }

  Index trim(const std::string& name) {
    return *insist<Index>(
        [&](admin::Cluster& link) { return trim_all(link, logs.at(name).group); });
  }

  void follow(const std::string& name = {}, std::uint64_t keep_bytes = 1u << 30) {
    cluster.wait("the feed opens", [&] { return standby->open(name, keep_bytes); });
  }

  [[nodiscard]] bool is_up_to_date() const {
    std::size_t count = 0;
    for (const auto& [name, log] : logs) {
      if (!name.starts_with("acme/")) continue;
      ++count;
      const auto seen = standby->logs.find(name);
      if (seen == standby->logs.end() || seen->second.records != log.records ||
          (log.records != 0 && seen->second.group != log.group))
        return false;
    }
    return standby->logs.size() == count;
  }
  void await_standby() {
    cluster.wait("the standby has all logs and records", [&] { return is_up_to_date(); });
  }

  void isolate(Node& node) {
    for (Node* const other : nodes) {
      if (other != &node) cluster.cut({&node}, {other});
    }
  }
  void hide_from_clients(const Node& node) {
    cluster.network().cut(node.number(), kClientMachine);
    cluster.network().cut(kClientMachine, node.number());
  }
  [[nodiscard]] Node& leader_of(const std::string& name) {
    return cluster.leader_of(logs.at(name).group, nodes);
  }
  [[nodiscard]] Node& follower_of(const std::string& name) {
    return *nodes[(leader_of(name).number() + 1) % nodes.size()];
  }

  /// Each question that needs a leader raises it.
  [[nodiscard]] std::uint64_t confirmed_reads(GroupId group) const {
    std::uint64_t sum = 0;
    for (const Node* const node : nodes) {
      if (const raft::Raft* const raft = IncidentCluster::raft_of(*node, group))
        sum += raft->reads_answered();
    }
    return sum;
  }

 private:
  Scenario scenario_;

 public:
  World world{scenario_.seed};
  IncidentCluster cluster{scenario_, world};
  std::size_t founders = 3;
  IncidentCluster::Nodes nodes;
  std::optional<SessionProcess> primary;
  std::optional<FeedStandby> standby;
  std::map<std::string, Log> logs;
};

/// Tenants come and go, and trim all that they may, while nodes and links fail and the standby
/// restarts from what it has saved.
class FeedHistory {
 public:
  explicit FeedHistory(std::uint64_t seed) : t_(seed) {
    if (seed % 2 == 0) t_.let_logs_idle();
  }

  std::string run() {
    return t_.run([this] {
      t_.follow("standby");
      for (int round = 0; round < 12; ++round) {
        disturb();
        for (int i = 0; i < 8; ++i) change();
        t_.cluster.mend();
        if (random_.coin()) t_.standby->save();
        if (random_.below(4) == 0) t_.await_standby();
      }
      t_.await_standby();
    });
  }

 private:
  void disturb() {
    Node& node = *t_.nodes[random_.below(3)];
    switch (random_.below(6)) {
      case 0:
        return t_.cluster.restart(node);
      case 1:
        for (Node* const each : t_.nodes) t_.cluster.restart(*each);
        return;
      case 2:
        return t_.isolate(node);
      case 3:
        t_.cluster.network().link(node.number(), Tenants::kClientMachine).latency = 300 * kMs;
        return;
      case 4:
        t_.standby->close();
        for (int i = 0; i < 8; ++i) change();
        return t_.follow("standby");
      default:
        t_.standby->process().pause();
        for (int i = 0; i < 8; ++i) change();
        t_.cluster.sleep(random_.between(0, 40) * kSecond);
        return t_.standby->process().resume();
    }
  }

  void change() {
    const std::string name =
        (random_.below(6) == 0 ? "acme2/" : "acme/") + std::to_string(random_.below(4));
    const std::uint64_t kind = random_.below(8);
    if (!t_.logs.contains(name)) {
      t_.create(name);
    } else if (kind == 0) {
      t_.remove(name);
    } else if (kind <= 2) {
      t_.trim(name);
    } else {
      t_.append(name, random_.between(1, 12));
    }
  }

  Tenants t_;
  Random random_ = t_.world.random_for("history");
};

TEST(Feed, AStandbyGetsEachRecordOnceThroughFaults) {
  const char* const text = std::getenv("SLUICE_SEEDS");
  const std::uint64_t seeds = text != nullptr ? std::strtoull(text, nullptr, 10) : 6;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed)
    ASSERT_EQ(FeedHistory(seed).run(), "") << "seed " << seed;
}

class FeedTest : public ::testing::Test, public Tenants {
 protected:
  FeedTest() : Tenants(1) {}
  template <class Story>
  void tell(Story story) {
    EXPECT_EQ(run(story), "");
  }
};

TEST_F(FeedTest, FollowingAsksNoLeaderAndWritesNothing) {
  tell([&] {
    const GroupId group = create("acme/a");
    append("acme/a", 20);
    cluster.sleep(kSecond);
    const auto state = [&] {
      return std::pair(confirmed_reads(group),
                       IncidentCluster::raft_of(leader_of("acme/a"), group)->log().last_index());
    };
    const auto before = state();
    follow("standby");
    await_standby();
    standby->save();
    follow("standby");
    cluster.sleep(20 * kSecond);
    EXPECT_EQ(state(), before);
    follower_of("acme/a").kill();
    const auto without_one = state();
    cluster.sleep(20 * kSecond);
    EXPECT_EQ(state(), without_one);
    append("acme/a");
    await_standby();
  });
}

TEST_F(FeedTest, DormantLogsAreFollowedAndStayDormant) {
  let_logs_idle();
  tell([&] {
    const GroupId group = create("acme/a");
    append("acme/a", 3);
    cluster.sleep(5 * kSecond);
    for (Node* const node : nodes) {
      cluster.restart(*node);
      cluster.sleep(5 * kSecond);
    }
    const auto raft = [&] { return IncidentCluster::raft_of(*nodes[0], group); };
    cluster.wait("the log is dormant", [&] { return raft()->is_dormant(); });
    follow("standby");
    await_standby();
    cluster.sleep(5 * kSecond);
    EXPECT_TRUE(raft()->is_dormant());
    append("acme/a");
    await_standby();
  });
}

TEST_F(FeedTest, ALogThatMovesStaysTheSame) {
  founders = 5;
  tell([&] {
    follow("standby");
    const GroupId group = create("acme/a", /*replicas=*/3);
    for (const std::uint32_t first : {1u, 3u, 1u}) {
      const admin::Place place{.nodes = {NodeId(first), NodeId(first + 1), NodeId(first + 2)},
                               .pinned = true};
      (void)insist<void>(
          [&](admin::Cluster& link) { return admin::place_group(link, group, place); });
      append("acme/a", 3);
      cluster.sleep(5 * kSecond);
      await_standby();
    }
    standby->save();
    EXPECT_GE(trim("acme/a"), standby->logs.at("acme/a").offset.next);
    EXPECT_EQ(standby->created, 1u);
    EXPECT_EQ(standby->deleted, 0u);
  });
}

TEST_F(FeedTest, AFeedGoesOnWithNewMembers) {
  tell([&] {
    follow();
    create("acme/a");
    for (std::uint32_t old = 1; old <= 2; ++old) {
      append("acme/a", 3);
      const Node& added = *nodes.emplace_back(&cluster.join());
      cluster.change_members({.change = client::MembersOptions::Change::kReplace,
                              .node = NodeId(old),
                              .by = NodeId(old + 3)});
      cluster.wait_for_voters(added, 3);
      cluster.sleep(5 * kSecond);
    }
    nodes[2]->kill();
    append("acme/a", 3);
    await_standby();
    remove("acme/a");
    await_standby();
    EXPECT_EQ(standby->created, 1u);
  });
}

TEST_F(FeedTest, AHiddenLeaderHidesNoCommit) {
  tell([&] {
    create("acme/a");
    follow();
    await_standby();
    cluster.sleep(kSecond);
    standby->process().pause();
    cluster.sleep(6 * kSecond);  // no poll is left that could bring the leader's row
    append("acme/a");
    cluster.sleep(kSecond);
    hide_from_clients(leader_of("acme/a"));
    standby->process().resume();
    await_standby();
  });
}

TEST_F(FeedTest, ANodeThatIsBehindRevivesNoLog) {
  tell([&] {
    create("acme/a");
    create("acme/b");
    cluster.sleep(kSecond);
    isolate(follower_of("acme/a"));
    remove("acme/a");
    cluster.sleep(kSecond);
    follow();
    await_standby();
    cluster.sleep(5 * kSecond);
    EXPECT_EQ(standby->created, 1u);
  });
}

TEST_F(FeedTest, ADeletionThatNoReplicaReportsIsFound) {
  tell([&] {
    create("acme/a");
    create("acme/b");
    follow();
    await_standby();
    isolate(follower_of("acme/a"));
    standby->process().pause();
    cluster.sleep(45 * kSecond);  // its subscriptions end
    remove("acme/a");
    standby->process().resume();
    await_standby();
    standby->save();
    standby->close();
    remove("acme/b");
    follow();
    await_standby();
  });
}

TEST_F(FeedTest, ARenamedLogLeavesAndComes) {
  tell([&] {
    create("acme/a");
    append("acme/a", 3);
    follow();
    for (const auto& [from, to] :
         {std::pair("acme/a", "acme/b"), {"acme/b", "other/b"}, {"other/b", "acme/a"}}) {
      await_standby();
      cluster.sleep(kSecond);  // no row is due any more
      rename(from, to);
    }
    await_standby();
    EXPECT_EQ(standby->deleted, 2u);
  });
}

TEST_F(FeedTest, OnlyAMajorityFreesALogAndItsOwnerComesAfterEarlierRecords) {
  tell([&] {
    const GroupId group = create("acme/a");
    SessionProcess owner(cluster, 2);
    // After a violation its process cannot run any more, so it is not destroyed.
    session::Tenures* tenures = nullptr;
    std::shared_ptr<session::Claim> claim;
    append("acme/a", 60);
    const client::AcquireOptions how{.owner = "db-1", .lease_ms = 1000};
    claim = owner
                .run<std::shared_ptr<session::Claim>>([&](admin::Cluster& link) {
                  tenures = new session::Tenures(link);
                  return tenures->acquire(group, how);
                })
                .value();
    cluster.sleep(kSecond);
    follow();
    const auto seen = [&] {
      return standby->logs.contains("acme/a") ? standby->logs.at("acme/a") : FeedStandby::Log{};
    };
    cluster.wait("the owner is shown", [&] { return seen().token == claim->token; });
    EXPECT_EQ(seen().records_before_owner, 60u);

    // The standby hears this node, but the node misses the heartbeats for a while.
    const Node& deaf = follower_of("acme/a");
    cluster.network().link(kClientMachine, deaf.number()).latency = 4 * kSecond;
    cluster.sleep(8 * kSecond);
    cluster.mend();
    cluster.sleep(8 * kSecond);
    EXPECT_EQ(standby->freed, 0u);

    owner.process().pause();
    EXPECT_TRUE(cluster.happens(2 * kSecond, [&] { return seen().is_free; }));
    owner.process().resume();
    cluster.wait("the owner is back", [&] { return !seen().is_free; });
    (void)owner.call<void>([&](admin::Cluster&, auto done) {
      delete tenures;
      done(Outcome<void>());
    });
    owner.end();
  });
}

TEST_F(FeedTest, ATrimStopsAtTheStandby) {
  tell([&] {
    follow("standby");
    create("acme/a");
    create("acme2/a");
    append("acme/a", 3);
    append("acme2/a", 3);
    await_standby();
    const Index first_end = standby->logs.at("acme/a").offset.next;
    EXPECT_LT(trim("acme/a"), first_end - 2);
    EXPECT_GE(trim("acme2/a"), first_end);
    standby->save();
    append("acme/a", 3);
    await_standby();
    EXPECT_EQ(trim("acme/a"), first_end);

    // A new leader knows no position while the standby is away, and asks when it is back.
    standby->save();
    const Index second_end = standby->logs.at("acme/a").offset.next;
    standby->close();
    cluster.restart(leader_of("acme/a"));
    EXPECT_LT(trim("acme/a"), second_end - 2);
    follow("standby");
    cluster.sleep(2 * kSecond);
    EXPECT_GE(trim("acme/a"), second_end);

    standby->close();
    append("acme/a", 3);
    const Index held = trim("acme/a");
    (void)insist<void>(
        [](admin::Cluster& link) { return admin::forget_standby(link, "acme/", "standby"); });
    cluster.sleep(kSecond);
    EXPECT_GT(trim("acme/a"), held + 2);
  });
}

TEST_F(FeedTest, AStandbyKeepsOnlyItsBytes) {
  tell([&] {
    follow("standby", /*keep_bytes=*/6000);
    standby->close();
    create("acme/a");
    append("acme/a", 40);
    const Index first = trim("acme/a");
    EXPECT_GT(first, Index(25));
    EXPECT_LT(first, Index(40));
  });
}

TEST_F(FeedTest, RetentionWaitsForTheStandby) {
  tell([&] {
    follow("standby");
    const GroupId group = create("acme/a");
    const Retention rule{2000, Retention::kAll};
    (void)insist<void>([&](admin::Cluster& link) { return keep_only(link, group, rule); });
    const auto first = [&] {
      return IncidentCluster::raft_of(leader_of("acme/a"), group)->log().first_index();
    };
    append("acme/a", 40);
    await_standby();
    cluster.sleep(20 * kSecond);
    EXPECT_LT(first(), Index(10));
    standby->save();
    cluster.wait("retention goes on", [&] { return first() > Index(30); });
  });
}

TEST_F(FeedTest, AReplayWaitsWithoutAskingAndOutlastsItsSubscription) {
  tell([&] {
    const GroupId group = create("acme/a");
    SessionProcess reader(cluster, 2);
    // After a violation its process cannot run any more, so these are not destroyed.
    struct Inside {
      session::CommitWaits waits;
      session::ReplayEnds ends{};
      bool is_closing = false;
      Task<Outcome<client::Batch>> replay{};
    }* inside = nullptr;
    (void)reader.call<void>([&](admin::Cluster& link, auto done) {
      inside = new Inside{session::CommitWaits(link)};
      inside->replay = session::replay(link, inside->ends, group, {}, 600'000, inside->is_closing,
                                       &inside->waits);
      done(Outcome<void>());
    });
    reader.repeat([&](admin::Cluster&) { inside->waits.step(); });
    cluster.sleep(2 * kSecond);
    const std::uint64_t before = confirmed_reads(group);
    cluster.sleep(20 * kSecond);
    EXPECT_EQ(confirmed_reads(group), before);
    append("acme/a");
    cluster.check(cluster.happens(kSecond, [&] { return inside->replay.done(); }),
                  "a wait from before the subscription does not end");
    (void)reader.call<void>([&](admin::Cluster& link, auto done) {
      const client::Checkpoint after = inside->replay.result().value().entries.at(0).checkpoint();
      inside->replay = session::replay(link, inside->ends, group, after, 600'000,
                                       inside->is_closing, &inside->waits);
      done(Outcome<void>());
    });
    cluster.sleep(20 * kSecond);
    reader.process().pause();
    cluster.sleep(45 * kSecond);  // its subscriptions end
    append("acme/a");
    reader.process().resume();
    cluster.wait("the replay has the record", [&] { return inside->replay.done(); });
    EXPECT_EQ(inside->replay.result().value().entries.size(), 1u);
    reader.repeat({});
    (void)reader.call<void>([&](admin::Cluster&, auto done) {
      delete inside;
      done(Outcome<void>());
    });
    reader.end();
  });
}

}  // namespace feeds
}  // namespace sluice::sim
