// Names of logs in simulated clusters: through faults, losses, restores and the upgrade.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "engine/names/binding.h"
#include "engine/names/directory_log.h"
#include "engine/names/keeper.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/placed_cluster.h"
#include "tests/sim/recovery_run.h"

namespace sluice::sim::names_test {

using admin::Outcome;
using io::Task;
using Logs = std::map<std::string, GroupId>;

class PlainHost final : public names::Host {
 public:
  [[nodiscard]] GroupId next_kept(GroupId group) const override { return group; }
  [[nodiscard]] std::uint32_t batch_bytes_max() const override { return 4096; }
  void warn(std::string) override {}
};

template <class Begin>
auto insist(admin::Cluster& at, Begin begin) {
  for (;;) {
    auto outcome = at.run(begin());
    if (outcome || outcome.error().code == Errc::kUnknownGroup) return outcome;
    (void)at.run(at.sleep(50));
  }
}

Logs logs_under(admin::Cluster& at, const std::string& prefix) {
  const auto listed = insist(at, [&] { return admin::list_names(at, prefix, "", 0); }).value();
  Logs logs;
  for (const client::NamedGroup& log : listed) logs[log.name] = log.group;
  return logs;
}

class Names : public PlacedCluster {
 protected:
  using Steps = std::function<void(admin::Cluster&)>;

  Process& spawn(Steps steps, std::uint32_t timeout_ms = 20'000) {
    Process& process = cluster_.add_command_process();
    process.spawn([steps = std::move(steps), timeout_ms](SimIo& io) {
      const client::Options client{.nodes = {"m0:7000,m1:7000,m2:7000"}, .cluster_name = "sim"};
      steps(*admin::Cluster::open({.client = client, .timeout_ms = timeout_ms, .io = &io}).value());
    });
    return process;
  }
  void run(Steps steps, std::uint32_t timeout_ms = 20'000) {
    const Process& process = spawn(std::move(steps), timeout_ms);
    cluster_.check(cluster_.happens(600 * kSecond, [&] { return process.ended(); }),
                   "a client does not end");
  }
  void start_quiet(std::uint32_t count) {
    cluster_.config().segment_bytes = 256u << 10;
    start(count);
    cluster_.stop_appends();
  }
  Logs open_all(std::size_t count) {
    Logs logs;
    run([&](admin::Cluster& at) {
      for (std::size_t i = 0; i < count; ++i) {
        const std::string name = "acme/" + std::to_string(i);
        logs[name] = at.run(admin::open_group(at, name)).value();
      }
    });
    return logs;
  }
  GroupId directory() { return cluster_.change_members({}).directory_group.value(); }
  void replace_keeper() { cluster_.restart(cluster_.leader_of(GroupId(0), nodes_)); }

  /// What the newest copy of each group has committed, without the deleted ones.
  [[nodiscard]] std::map<GroupId, StoredConfig> configs() const {
    std::map<GroupId, StoredConfig> newest;
    std::vector<const group::Groups*> shards;
    for (const Node* const each : nodes_) {
      if (IncidentCluster::admission_of(*each) == nullptr) continue;
      for (const shard::Shard* const shard : each->shards()) {
        if (shard != nullptr) shards.push_back(&shard->groups());
      }
    }
    for (const group::Groups* const groups : shards) {
      for (const auto& group : groups->all()) {
        const auto is_gone = [&](const group::Groups* at) { return at->is_deleted(group->id); };
        if (group->config.naming.version >= newest[group->id].naming.version)
          newest[group->id] = group->config;
        if (std::ranges::any_of(shards, is_gone)) newest.erase(group->id);
      }
    }
    return newest;
  }
  [[nodiscard]] std::multimap<std::string, GroupId> own_names() const {
    std::multimap<std::string, GroupId> found;
    for (const auto& [group, config] : configs()) {
      if (!config.naming.name.empty()) found.emplace(config.naming.name, group);
    }
    return found;
  }
  [[nodiscard]] std::vector<GroupId> spares() const {
    std::vector<GroupId> found;
    for (const auto& [group, config] : configs()) {
      if (config.owner.kind == GroupOwner::Kind::kSpare) found.push_back(group);
    }
    return found;
  }
  /// The directory and the logs themselves have exactly these names.
  void expect_names(const Logs& wanted) {
    cluster_.sleep(3 * kSecond);
    run([&](admin::Cluster& at) {
      EXPECT_EQ(logs_under(at, ""), wanted);
      for (const auto& [name, group] : wanted)
        EXPECT_EQ(at.run(admin::find_group(at, name)).value_or(GroupId(0)), group) << name;
    });
    const std::multimap<std::string, GroupId> each_once(wanted.begin(), wanted.end());
    EXPECT_EQ(own_names(), each_once);
  }
};

// --- histories -----------------------------------------------------------------------------------

/// Each tenant knows what its names must be.
class NameHistories : public Names, public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  static void take_step(admin::Cluster& at, Random& random, const std::string& prefix, Logs& own) {
    const std::string name = prefix + std::to_string(random.below(6));
    const auto open = [&] { return admin::open_group(at, name); };
    const auto known = own.find(name);
    if (known == own.end()) {
      EXPECT_FALSE(insist(at, [&] { return admin::find_group(at, name); })) << name;
      auto rival = open();
      const GroupId group = own[name] = insist(at, open).value();
      EXPECT_EQ(at.run(std::move(rival)).value_or(group), group) << name;
      return;
    }
    const GroupId group = known->second;
    EXPECT_EQ(insist(at, open).value(), group) << name;
    const std::string other = prefix + std::to_string(random.below(6));
    if (random.coin()) {
      (void)insist(at, [&] { return admin::delete_named(at, name); });
      own.erase(name);
    } else if (!own.contains(other)) {
      EXPECT_TRUE(insist(at, [&] { return admin::set_name(at, group, other); }));
      own.erase(name);
      own[other] = group;
    }
  }

  void cause_fault() {
    Node& victim = random_.coin() ? cluster_.leader_of(GroupId(0), nodes_)
                                  : *nodes_[random_.below(nodes_.size())];
    IncidentCluster::Nodes others = nodes_;
    std::erase(others, &victim);
    const Time time = random_.between(50, 1500) * kMs;
    switch (random_.below(4)) {
      case 0:
        victim.kill();
        cluster_.sleep(time);
        victim.start();
        return cluster_.wait("a node is up", [&] { return IncidentCluster::votes(victim); });
      case 1:
        victim.pause();
        cluster_.sleep(time);
        return victim.resume();
      case 2:
        cluster_.cut({&victim}, others);
        cluster_.sleep(time);
        return cluster_.mend();
      default:
        (void)cluster_.ask_members({.change = Change::kDistrustDirectory});
    }
  }

  void run_round() {
    std::vector<const Process*> processes;
    for (auto& tenant : tenants_) {
      processes.push_back(&spawn([&tenant, seed = random_.next()](admin::Cluster& at) {
        Random random(seed);
        for (int i = 0; i < 12; ++i) {
          take_step(at, random, tenant.first, tenant.second);
          (void)at.run(at.sleep(random.below(300)));
        }
      }));
    }
    for (int faults = 0; faults < 4; ++faults) {
      cluster_.sleep(random_.between(100, 1200) * kMs);
      cause_fault();
    }
    const auto have_ended = [&] { return std::ranges::all_of(processes, &Process::ended); };
    cluster_.check(cluster_.happens(600 * kSecond, have_ended), "a tenant does not end");
    expect_all_names();
  }

  void expect_all_names() {
    Logs all;
    for (const auto& [prefix, own] : tenants_) all.insert(own.begin(), own.end());
    expect_names(all);
  }

  void start_all() {
    for (Node* const each : nodes_) each->start();
    cluster_.sleep(5 * kSecond);
  }

  Random random_{GetParam()};
  std::map<std::string, Logs> tenants_{{"a/", {}}, {"a2/", {}}, {"b/c/", {}}, {"7/", {}}};
};

TEST_P(NameHistories, EachNameHasOneLogThroughFaultsRebuildsAndRestores) {
  start_quiet(3);
  run_round();
  std::vector<std::shared_ptr<const Disk::Backup>> disks;
  for (Node* const each : nodes_) each->power_off();
  for (Node* const each : nodes_) {
    disks.push_back(each->machine().disk->backup());
    cluster_.network().power_on(each->number());
  }
  const auto backed_up = tenants_;
  start_all();
  run_round();
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    (void)cluster_.change_disk(*nodes_[i], disks[i].get());
    nodes_[i]->has_had_old_copy = true;
  }
  tenants_ = backed_up;
  start_all();
  cluster_.change_members({.change = Change::kDistrustDirectory});
  expect_all_names();
  run_round();
}

std::uint64_t seeds() {
  const char* const wanted = std::getenv("SLUICE_SEEDS");
  return wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 6;
}
INSTANTIATE_TEST_SUITE_P(Seeds, NameHistories, ::testing::Range<std::uint64_t>(1, seeds() + 1));

// --- single rules --------------------------------------------------------------------------------

TEST_F(Names, RivalsGetOneGroupAndSparesRefuseAppends) {
  start_quiet(3);
  Logs logs;
  run([&](admin::Cluster& at) {
    for (int i = 0; i < 20; ++i) {
      const std::string name = "acme/" + std::to_string(i);
      // They come at each step of the first one.
      std::vector<Task<Outcome<GroupId>>> rivals;
      for (int late_ms = 0; late_ms < 30; ++late_ms) {
        rivals.push_back(admin::create_groups(at, {.name = name}));  // without a lookup first
        (void)at.run(at.sleep(1));
      }
      logs[name] = at.run(admin::open_group(at, name)).value();
      for (auto& rival : rivals) EXPECT_EQ(at.run(std::move(rival)).value(), logs[name]);
    }
  });
  expect_names(logs);
  run([&](admin::Cluster& at) {
    std::size_t spares = 0;
    for (const auto& [group, config] : configs()) {
      const bool is_spare = config.naming.name.empty();
      if (is_spare && config.owner.kind != GroupOwner::Kind::kSpare) continue;
      spares += is_spare;
      const std::byte record{};
      EXPECT_EQ(at.run(at.append({.group = group}, {&record, 1})).code,
                is_spare ? Errc::kForbidden : Errc::kOk);
    }
    EXPECT_GT(spares, 0u);
  });
}

TEST_F(Names, ACreationAndItsFirstRecordTakeTenCommitTimes) {
  start_quiet(3);
  (void)open_all(40);
  cluster_.sleep(2 * kSecond);
  run([&](admin::Cluster& at) {
    const std::byte record{};
    const auto append = [&](GroupId group) {
      EXPECT_EQ(at.run(at.append({.group = group}, {&record, 1})).code, Errc::kOk);
    };
    const auto median_ns = [&](const std::function<void(std::size_t)>& step) {
      std::vector<std::uint64_t> times;
      for (std::size_t i = 0; i < 9; ++i) {
        const std::uint64_t began_ns = at.io().boot_ns();
        step(i);
        times.push_back(at.io().boot_ns() - began_ns);
      }
      std::ranges::sort(times);
      return times[times.size() / 2];
    };
    const std::uint64_t commit_ns = median_ns([&](std::size_t) { append(GroupId(1)); });
    const std::uint64_t creation_ns = median_ns([&](std::size_t i) {
      append(at.run(admin::open_group(at, "new/" + std::to_string(i))).value());
    });
    EXPECT_LE(creation_ns, 10 * commit_ns);
  });
}

TEST_F(Names, TheDirectoryStaysShortAndKeepsItsNames) {
  start_quiet(3);
  const Logs logs = open_all(3);
  run([&](admin::Cluster& at) {
    for (int i = 0; i < 200; ++i) {
      EXPECT_TRUE(at.run(admin::open_group(at, "passing")));
      EXPECT_TRUE(at.run(admin::delete_named(at, "passing")));
    }
  });
  cluster_.sleep(2 * kSecond);
  const GroupId group = directory();
  run([&](admin::Cluster& at) {
    const admin::Read read = at.run(at.read({.group = group}));
    EXPECT_LT(read.commit_index - read.first_index, 200u);
  });
  replace_keeper();
  expect_names(logs);
}

TEST_F(Names, OnlyOneOfTwoKeepersGoesOn) {
  start_quiet(3);
  run([](admin::Cluster& at) {
    const PlainHost host;
    const GroupId group = at.run(admin::create_groups(at, {})).value();
    names::DirectoryLog first(at, host, group), reads(at, host, group), writes(at, host, group);
    first.put("log", {GroupId(5), 2, names::Standing::kReserved});
    EXPECT_TRUE(at.run(first.flush()));
    EXPECT_FALSE(at.run(reads.verify()));
    writes.put("log", {GroupId(6), 2, names::Standing::kReserved});
    EXPECT_FALSE(at.run(writes.flush()));
    EXPECT_TRUE(at.run(first.verify()));
  });
}

TEST_F(Names, TheNextKeeperFinishesACreationAndARename) {
  start_quiet(3);
  Logs logs = open_all(1);
  const GroupId renamed = logs.at("acme/0"), group = directory();
  run([&](admin::Cluster& at) {
    const PlainHost host;
    names::DirectoryLog log(at, host, group);
    (void)at.run(at.sleep(2000));
    EXPECT_TRUE(at.run(log.load()));
    log.put("created", {GroupId(1), 2, names::Standing::kReserved});
    log.put("renamed", {renamed, 3, names::Standing::kReserved});
    EXPECT_TRUE(at.run(log.flush()));
  });
  replace_keeper();
  cluster_.sleep(3 * kSecond);
  EXPECT_EQ(own_names().count("created"), 1u);
  expect_names({{"created", GroupId(1)}, {"renamed", renamed}});
}

TEST_F(Names, AGroupRefusesALateNameAndOpenersOfAnotherOne) {
  start_quiet(3);
  const GroupId group = open_all(1).at("acme/0");
  run([&](admin::Cluster& at) {
    const PlainHost host;
    EXPECT_EQ(at.run(names::bind(at, host, group, {"late", 2})).value(), "acme/0");
    // The directory does not hear of this one.
    EXPECT_EQ(at.run(names::bind(at, host, group, {"other", 3})).value(), "other");
    EXPECT_NE(at.run(admin::open_group(at, "acme/0")).value(), group);
    EXPECT_EQ(at.run(admin::find_group(at, "other")).value_or(GroupId(0)), group);
  });
}

TEST_F(Names, AGroupGetsNoNameThatTheDirectoryHasNotCommitted) {
  start_quiet(6);
  (void)open_all(1);
  move(directory(), ids({4, 5, 6}));
  node(5).kill();
  node(6).kill();
  run([](admin::Cluster& at) { EXPECT_FALSE(at.run(admin::set_name(at, GroupId(1), "early"))); },
      1000);
  EXPECT_EQ(own_names().count("early"), 0u);
}

TEST_F(Names, ARecoveryFindsTheNamesThatTheDirectoryHasLost) {
  start_quiet(6);
  Logs logs = open_all(12);
  cluster_.sleep(2 * kSecond);
  move(directory(), ids({4, 5, 6}));
  node(4).kill();
  run([](admin::Cluster& at) {
    EXPECT_TRUE(insist(at, [&] { return admin::set_name(at, GroupId(1), "lost"); }));
  });
  logs["lost"] = GroupId(1);
  node(5).kill();
  node(6).kill();
  node(4).start();
  cluster_.sleep(2 * kSecond);
  ASSERT_TRUE(run_recovery(cluster_, nodes_, {ids({5, 6})}).left.value());
  cluster_.sleep(5 * kSecond);
  expect_names(logs);
  EXPECT_TRUE(spares().empty());
  run([&](admin::Cluster& at) {
    const PlainHost host;  // of a keeper that had reserved a new name for this log
    EXPECT_EQ(at.run(names::bind(at, host, logs.at("acme/0"), {"late", 3})).value(), "acme/0");
  });
}

/// A salvage can lose the record with a name, and keep the entries behind it.
TEST_F(Names, ALogThatHasLostItsNameKeepsItsEntries) {
  start_quiet(3);
  Logs logs = open_all(12);
  cluster_.sleep(2 * kSecond);
  const std::vector<GroupId> unused = spares();
  const GroupId listed = unused.at(0), unlisted = unused.at(1), group = directory();
  run([&](admin::Cluster& at) {
    const std::byte record{};
    for (const GroupId log : {listed, unlisted}) {
      at.client().act_as(log, client::Sender::kOwner);
      EXPECT_EQ(at.run(at.append({.group = log}, {&record, 1})).code, Errc::kOk);
    }
    const PlainHost host;
    names::DirectoryLog log(at, host, group);
    EXPECT_TRUE(at.run(log.load()));
    log.put("listed", {listed, 2, names::Standing::kBound});
    log.put("forgotten", {GroupId(1000), 2, names::Standing::kBound});
    log.put("stale", {logs.at("acme/0"), 1, names::Standing::kBound});
    EXPECT_TRUE(at.run(log.flush()));
  });
  logs["listed"] = listed;
  for (int rebuilds = 0; rebuilds < 2; ++rebuilds) {
    cluster_.change_members({.change = Change::kDistrustDirectory});
    run([](admin::Cluster& at) {
      const auto opened = at.run(admin::open_group(at, "forgotten"));
      EXPECT_EQ(opened ? Errc::kOk : opened.error().code, Errc::kInvalidRequest);
    });
  }
  run([](admin::Cluster& at) { EXPECT_TRUE(at.run(admin::delete_named(at, "forgotten"))); });
  expect_names(logs);
  EXPECT_TRUE(configs().contains(unlisted));
  EXPECT_TRUE(spares().empty());
}

TEST_F(Names, TheNamesOfLostLogsOutlastAnInterruptedRebuild) {
  start_quiet(3);
  const Logs logs = open_all(3);
  const GroupId first = directory();
  run([&](admin::Cluster& at) {
    const PlainHost host;
    names::DirectoryLog log(at, host, first);
    EXPECT_TRUE(at.run(log.load()));
    log.put("forgotten", {GroupId(1000), 2, names::Standing::kBound});
    EXPECT_TRUE(at.run(log.flush()));
  });
  Node& keeper = cluster_.leader_of(GroupId(0), nodes_);
  const GroupId next(cluster_.change_members({}).groups);
  spawn([](admin::Cluster& at) {
    const client::MembersOptions distrust{.change = Change::kDistrustDirectory};
    (void)at.run(at.members(distrust));
  });
  cluster_.wait("the next directory has a group", [&] { return configs().contains(next); });
  keeper.kill();
  cluster_.sleep(5 * kSecond);
  keeper.start();
  run([](admin::Cluster& at) {
    const auto opened = at.run(admin::open_group(at, "forgotten"));
    EXPECT_EQ(opened ? Errc::kOk : opened.error().code, Errc::kInvalidRequest);
    EXPECT_TRUE(at.run(admin::delete_named(at, "forgotten")));
  });
  EXPECT_GT(directory(), next);
  expect_names(logs);
  EXPECT_FALSE(configs().contains(first) || configs().contains(next));
}

TEST_F(Names, TheNextKeeperFindsTheSparesThatWereBeingMade) {
  start_quiet(3);
  (void)open_all(18);
  cluster_.sleep(2 * kSecond);
  const std::vector<GroupId> unused = spares();
  const GroupId group = directory();
  run([&](admin::Cluster& at) {
    const PlainHost host;
    names::DirectoryLog log(at, host, group);
    EXPECT_TRUE(at.run(log.load()));
    // The last block is not recorded, and two names have come meanwhile.
    const std::uint32_t end = log.spares().end - 8;
    log.change_spares() = {.end = end};
    for (const char* name : {"one", "two"})
      log.put(name, {GroupId(1000), 0, names::Standing::kMissing});
    EXPECT_TRUE(at.run(log.flush()));
  });
  replace_keeper();
  run([&](admin::Cluster& at) {
    EXPECT_LE(at.run(admin::open_group(at, "next")).value(), unused.back());
  });
}

TEST_F(Names, OnFullDisksLogsAreOpenedAndDeletedButNotCreated) {
  start_quiet(3);
  Logs logs = open_all(12);
  cluster_.sleep(2 * kSecond);
  for (Node* const each : nodes_)
    each->machine().disk->capacity_pages = each->machine().disk->pages_in_use();
  run(
      [&](admin::Cluster& at) {
        const std::vector<std::byte> record(2000);
        // A log on each thread.
        for (const auto& [name, group] : logs) {
          while (at.run(at.append({.group = group}, record)).code == Errc::kOk) continue;
        }
      },
      1000);
  run([](admin::Cluster& at) {
    const auto created = at.run(admin::open_group(at, "new"));
    EXPECT_EQ(created ? Errc::kOk : created.error().code, Errc::kNoSpace);
  });
  run(
      [&](admin::Cluster& at) {
        EXPECT_TRUE(at.run(admin::delete_named(at, "acme/11")));
        logs.erase("acme/11");
        // Meanwhile the page that drops the name waits for room.
        for (int i = 0; i < 10; ++i) {
          (void)at.run(at.sleep(200));
          const std::uint64_t began_ms = at.now_ms();
          EXPECT_EQ(at.run(admin::open_group(at, "acme/0")).value_or(GroupId(0)),
                    logs.at("acme/0"));
          EXPECT_LT(at.now_ms() - began_ms, 200u);
        }
        const auto listed = at.run(admin::list_names(at, "acme/", "", 0));
        EXPECT_EQ(listed ? listed->size() : 0, logs.size());
      },
      3000);
  for (Node* const each : nodes_) each->machine().disk->capacity_pages = ~std::uint64_t{0};
  run([&](admin::Cluster& at) { logs["new"] = at.run(admin::open_group(at, "new")).value(); });
  expect_names(logs);
}

TEST_F(Names, PlacedLogsNeedNoSpares) {
  start_quiet(4);
  run([](admin::Cluster& at) {
    for (int i = 0; i < 10; ++i)
      EXPECT_TRUE(at.run(admin::open_group(at, "placed/" + std::to_string(i), 3)));
  });
  cluster_.sleep(2 * kSecond);
  EXPECT_TRUE(spares().empty());
}

TEST_F(Names, OfTwoLogsWithOneNameTheNewerKeepsIt) {
  start_quiet(3);
  const Logs logs = open_all(1);
  run([](admin::Cluster& at) {
    const PlainHost host;
    EXPECT_TRUE(at.run(names::bind(at, host, GroupId(1), {"acme/0", 1})));
  });
  cluster_.change_members({.change = Change::kDistrustDirectory});
  expect_names(logs);
}

TEST_F(Names, ACountLimitsTheLogsUnderAPrefix) {
  start_quiet(3);
  (void)open_all(2);
  const DirectoryPlace place{directory(), DirectoryState::kWhole};
  run([&](admin::Cluster& at) {
    (void)at.run(at.sleep(2000));
    PlainHost host;
    names::Keeper keeper(at, host, place);
    while (!keeper.directory()) at.turn();
    std::vector<Errc> codes;
    const std::vector<std::string> wanted{"acme/0", "acme/x", "acme/y", "acme/z/deep"};
    for (const std::string& name : wanted) {
      keeper.ask({.kind = names::Request::Kind::kOpen, .name = name, .quotas = {{"acme/", 3}}},
                 [&](const names::Answer& answer) { codes.push_back(answer.code); });
    }
    while (codes.size() < wanted.size()) at.turn();
    EXPECT_EQ(std::ranges::count(codes, Errc::kOk), 2);
    EXPECT_EQ(std::ranges::count(codes, Errc::kForbidden), 2);
  });
}

TEST_F(Names, TheUpgradeMovesTheNamesOfTheCatalogueIntoTheirLogs) {
  cluster_.config().batch_bytes_max = 64u << 10;
  nodes_ = cluster_.found(3, /*strict=*/false, /*with_features=*/false);
  cluster_.stop_appends();
  Logs logs;
  run([&](admin::Cluster& at) {
    for (const char* name : {"orders", "users", "gone"})
      logs[name] = at.run(admin::open_group(at, name)).value();
    EXPECT_EQ(at.run(admin::open_group(at, "acme/wal")).error().code, Errc::kInvalidRequest);
    EXPECT_TRUE(at.run(admin::delete_named(at, "gone")));
    logs.erase("gone");
    EXPECT_EQ(logs_under(at, ""), logs);
  });
  EXPECT_TRUE(own_names().empty());
  cluster_.change_members({.change = Change::kUpgrade});
  expect_names(logs);
  EXPECT_TRUE(cluster_.change_members({}).names.empty());
  run([](admin::Cluster& at) { EXPECT_TRUE(at.run(admin::open_group(at, "acme/wal"))); });
}

TEST_F(Names, ADeposedLeaderDoesNotAnswerForANameOfTheCatalogue) {
  cluster_.config().batch_bytes_max = 64u << 10;
  nodes_ = cluster_.found(3, /*strict=*/false, /*with_features=*/false);
  cluster_.stop_appends();
  cluster_.change_members({.change = Change::kSetName, .group = GroupId(1), .name = "orders"});
  Node& leader = cluster_.leader_of(GroupId(0), nodes_);
  const client::MembersOptions lookup{.timeout_ms = 100, .name = "orders"};
  EXPECT_EQ(cluster_.ask_members(lookup).names.at(GroupId(1)), "orders");
  IncidentCluster::Nodes others = nodes_;
  std::erase(others, &leader);
  cluster_.cut({&leader}, others);
  EXPECT_NE(cluster_.ask_members(lookup).code, Errc::kOk);
}

TEST_F(Names, GroupZeroTrimsItsCataloguesButNoEntryOfAClient) {
  start(3);
  cluster_.wait_for_service();
  cluster_.stop_appends();
  run([](admin::Cluster& at) {
    const auto change_often = [&] {
      for (int i = 0; i < 1100; ++i)
        EXPECT_TRUE(at.run(admin::set_zone(at, NodeId(1), i % 2 == 0 ? "a" : "b")));
      (void)at.run(at.sleep(1000));
      return at.run(at.read({.group = GroupId(0), .count_max = 1}));
    };
    EXPECT_EQ(change_often().first_index, Index(1));
    const Index first = at.run(at.log_end(GroupId(0))).commit_index;
    EXPECT_EQ(at.run(at.trim(GroupId(0), first)).code, Errc::kOk);
    const admin::Read read = change_often();
    EXPECT_LT(read.commit_index - read.first_index, 1024u);
  });
  for (Node* const each : nodes_) cluster_.restart(*each);
  EXPECT_EQ(cluster_.change_members({}).members.at(0).zone, "b");
}

}  // namespace sluice::sim::names_test
