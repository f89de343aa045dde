// What a program and its monitors see of versions, digests and stopped replicas. The simulator has
// the faults (`replica_sim upgrade`).
#include <future>
#include <mutex>
#include <set>

#include "engine/metrics.h"
#include "engine/replica/replica.h"
#include "tests/replica/helpers.h"

namespace sluice {
namespace {

/// "add" adds 1. "double" doubles from version `doubles_from` on. "throw" throws.
struct Balance : StateMachine {
  explicit Balance(std::uint32_t from = 2, std::promise<std::string>* told = nullptr)
      : doubles_from(from), stopped(told) {}
  void apply(std::span<const Entry> batch, Replies&) override {
    for (const Entry& entry : batch) {
      if (entry.text() == "throw") throw std::runtime_error("a bad entry");
      if (entry.text() == "add") ++value;
      if (entry.text() == "double" && active >= doubles_from) value *= 2;
    }
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([text = std::to_string(value)](SnapshotWriter& out) {
      out.put(text);
      out.add_to_digest(text);
    });
  }
  void restore(SnapshotReader& in) override { value = std::stoi(in.get().value()); }
  void on_active_version(std::uint32_t version) override { active = version; }
  void on_replica_stopped(std::string_view problem) override {
    if (stopped != nullptr) stopped->set_value(std::string(problem));
  }

  std::uint32_t doubles_from, active = 0;
  std::promise<std::string>* stopped;
  int value = 0;
};

std::unique_ptr<Replica<Balance>> start_balance(Engine& engine, std::uint32_t version,
                                                std::uint32_t doubles_from = 2,
                                                std::promise<std::string>* stopped = nullptr) {
  const ReplicaOptions options{.keep_bytes = 0, .timeout_ms = kPatienceMs, .version = version};
  return engine.replicate<Balance>(GroupId(0), options, doubles_from, stopped).value();
}

int balance_of(Replica<Balance>& replica) {
  return replica.read([](const Balance& balance) { return balance.value; }).get().value();
}

bool has_metric(Engine& engine, const std::string& line) {
  return prometheus_text(engine.figures(kPatienceMs).value()).contains("\nsluice_" + line + "\n");
}

using Replicas = std::span<const std::unique_ptr<Replica<Balance>>>;

/// Takes snapshots until the replicas have their own at one index, and returns it. By then their
/// digests are on the way to all nodes. A replica that started late may have begun with the state
/// of another node, and has no vote before such an agreement (rule 4 in replica_set.h).
Index await_agreement(Replicas replicas) {
  // From here on, none of them fetches a snapshot.
  for (const auto& replica : replicas) EXPECT_TRUE(replica->snapshot().get());
  std::set<Index> newest;
  wait_until([&] {
    const Index asked = replicas[0]->snapshot().get().value();
    newest.clear();
    for (const auto& replica : replicas) {
      wait_until([&] { return replica->status().snapshot_index >= asked; });
      newest.insert(replica->status().snapshot_index);
    }
    return newest.size() == 1;
  });
  return *newest.begin();
}

/// Call it before a snapshot: a replica that the trim overtook would get a copy, and lose its vote.
std::vector<int> balances_of(Replicas replicas) {
  std::vector<int> balances;
  for (const auto& replica : replicas) balances.push_back(balance_of(*replica));
  return balances;
}

/// The newest snapshot that any node has fetched.
struct LastFetch {
  void hear(const Notice& notice) {
    if (notice.event != "snapshot_fetched") return;
    const Index fetched(std::stoull(notice.text.substr(notice.text.find("index") + 5)));
    const std::lock_guard lock(mutex);
    if (fetched < index) return;
    index = fetched;
    is_of_first = notice.text.contains("from node 1");
  }
  /// Waits for one at `least` or later. Returns true if it came from the first node.
  bool await(Index least) {
    wait_until([&] {
      const std::lock_guard lock(mutex);
      return index >= least;
    });
    const std::lock_guard lock(mutex);
    return is_of_first;
  }

  std::mutex mutex;
  Index index;
  bool is_of_first = false;
};

TEST(MachineUpgrade, AVersionWaitsForAllReplicasAndStopsAnOlderOne) {
  Nodes nodes({.nodes = 3});
  std::promise<std::string> stopped;
  std::unique_ptr<Replica<Balance>> replicas[3];
  for (std::size_t i = 0; i < 3; ++i) replicas[i] = start_balance(*nodes.node(i), i < 2 ? 2 : 1);
  wait_until([&] { return replicas[0]->status().active_version == 1; });
  for (const char* command : {"add", "double"}) ASSERT_TRUE(replicas[0]->propose(command).get());
  for (auto& replica : replicas) EXPECT_EQ(balance_of(*replica), 1);

  replicas[2].reset();
  replicas[2] = start_balance(*nodes.node(2), 2);
  wait_until([&] { return replicas[0]->status().active_version == 2; });
  const Index doubled = replicas[0]->propose("double").get().value().index;
  for (auto& replica : replicas) EXPECT_EQ(balance_of(*replica), 2);

  ASSERT_TRUE(replicas[2]->snapshot().get());
  wait_until([&] { return replicas[2]->status().first_index > doubled; });
  replicas[2].reset();
  replicas[2] = start_balance(*nodes.node(2), 1, 2, &stopped);
  EXPECT_TRUE(stopped.get_future().get().contains("has version 1, and version 2 is active"));
}

TEST(MachineUpgrade, AReplicaThatDivergesIsReportedAndStopped) {
  Nodes nodes({.nodes = 3});
  std::promise<std::string> stopped;
  std::unique_ptr<Replica<Balance>> replicas[]{
      start_balance(*nodes.node(0), 0, /*doubles_from=*/0, &stopped),
      start_balance(*nodes.node(1), 0), start_balance(*nodes.node(2), 0)};
  auto &hasty = replicas[0], &one = replicas[1];
  await_agreement(replicas);
  EXPECT_TRUE(has_metric(*nodes.node(1), "replicas_differ 0"));
  for (const char* command : {"add", "double"}) ASSERT_TRUE(one->propose(command).get());
  ASSERT_EQ(balances_of(replicas), (std::vector{2, 1, 1}));
  // A replica that is late for a snapshot is compared at the next one.
  auto problem = stopped.get_future();
  wait_until([&] {
    return one->snapshot().get() &&
           problem.wait_for(std::chrono::seconds(1)) == std::future_status::ready;
  });
  EXPECT_TRUE(problem.get().contains("differs from that of a majority"));
  wait_until([&] { return one->status().differs_index != Index{}; });
  EXPECT_TRUE(has_metric(*nodes.node(1), "replicas_differ 1"));

  // Its own snapshot would make it wrong again.
  hasty.reset();
  hasty = start_balance(*nodes.node(0), 0);
  EXPECT_EQ(balance_of(*hasty), 1);
  wait_until([&] { return one->status().differs_index == Index{}; });
}

TEST(MachineUpgrade, AFetchedStateIsNoSecondVoteUntilItWasCompared) {
  LastFetch fetch;
  Nodes nodes({.nodes = 3, .on_notice = [&](const Notice& notice) { fetch.hear(notice); }});
  std::unique_ptr<Replica<Balance>> replicas[3];
  for (std::uint32_t i = 0; i < 3; ++i) replicas[i] = start_balance(*nodes.node(i), 0, 2 * i);
  await_agreement(replicas);
  replicas[2].reset();
  const auto has_stopped = [&](std::size_t i) { return !replicas[i]->status().problem.empty(); };
  for (const char* command : {"add", "double"}) ASSERT_TRUE(replicas[0]->propose(command).get());
  const Index last = replicas[0]->propose("add").get().value().index;
  ASSERT_EQ(balances_of(std::span(replicas).first(2)), (std::vector{3, 2}));
  ASSERT_TRUE(replicas[0]->snapshot().get());
  fetch.await(last.next());

  // The third replica begins with the state of one of the two, which differ.
  replicas[2] = start_balance(*nodes.node(2), 0);
  const std::size_t other = balance_of(*replicas[2]) == balance_of(*replicas[0]) ? 1 : 0;
  std::set<Index> compared_at{Index{}};
  wait_until([&] {
    if (!replicas[2]->snapshot().get()) return false;
    compared_at.insert(replicas[2]->status().differs_index);
    return compared_at.size() > 5 || has_stopped(other);
  });
  ASSERT_FALSE(has_stopped(other));
}

TEST(MachineUpgrade, AFetchedStateVotesOnceAllHaveAgreed) {
  LastFetch fetch;
  Nodes nodes({.nodes = 3, .on_notice = [&](const Notice& notice) { fetch.hear(notice); }});
  std::unique_ptr<Replica<Balance>> replicas[3];
  for (std::size_t i = 0; i < 3; ++i) replicas[i] = start_balance(*nodes.node(i), 0);
  await_agreement(replicas);
  replicas[2].reset();
  const Replicas remaining = std::span(replicas).first(2);
  ASSERT_TRUE(replicas[0]->propose("add").get());
  ASSERT_EQ(balances_of(remaining), (std::vector{1, 1}));

  // The third replica begins with a snapshot on which the other two have agreed.
  const bool is_of_first = fetch.await(await_agreement(remaining));
  replicas[2] = start_balance(*nodes.node(2), 0);
  ASSERT_EQ(balance_of(*replicas[2]), 1);

  Replica<Balance>& damaged = *replicas[is_of_first ? 1 : 0];
  ASSERT_TRUE(
      damaged.read([](const Balance& it) { return ++const_cast<Balance&>(it).value; }).get());
  wait_until([&] { return replicas[2]->snapshot().get() && !damaged.status().problem.empty(); });
}

TEST(MachineUpgrade, AFailureStaysInTheMetricsUntilAnotherReplicaStarts) {
  Nodes nodes({});
  Engine& engine = *nodes.node(0);
  std::promise<std::string> stopped;
  ASSERT_TRUE(
      start_balance(engine, 0, 2, &stopped)->propose("add").get());  // its end is no failure
  wait_until([&] { return has_metric(engine, "replicas 0"); });
  auto replica = start_balance(engine, 0, 2, &stopped);
  ASSERT_FALSE(replica->propose("throw").get());
  EXPECT_EQ(stopped.get_future().get(), "a bad entry");
  const std::string applied = std::to_string(replica->status().applied_index.value());
  replica.reset();
  wait_until([&] { return has_metric(engine, "replicas_stopped 1"); });
  EXPECT_TRUE(has_metric(engine, "replica_stopped_index{group=\"0\"} " + applied));

  struct Repaired : Balance {
    void apply(std::span<const Entry>, Replies&) override {}
  };
  const auto repaired = engine.replicate<Repaired>(GroupId(0), {.timeout_ms = kPatienceMs}).value();
  ASSERT_TRUE(repaired->propose("add").get());
  EXPECT_TRUE(has_metric(engine, "replicas_stopped 0"));
}

}  // namespace
}  // namespace sluice
