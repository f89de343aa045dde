// What a program and its monitors see of versions, digests and stopped replicas. The simulator has
// the faults (`replica_sim upgrade`).
#include <atomic>
#include <future>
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
  auto hasty = start_balance(*nodes.node(0), 0, /*doubles_from=*/0, &stopped);
  const auto one = start_balance(*nodes.node(1), 0), other = start_balance(*nodes.node(2), 0);
  EXPECT_TRUE(has_metric(*nodes.node(1), "replicas_differ 0"));
  for (const char* command : {"add", "double"}) ASSERT_TRUE(one->propose(command).get());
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
  std::atomic<std::uint64_t> fetched_index = 0;
  Nodes nodes({.nodes = 3, .on_notice = [&](const Notice& notice) {
                 if (notice.event == "snapshot_fetched")
                   fetched_index = std::stoull(notice.text.substr(notice.text.find("index") + 5));
               }});
  std::unique_ptr<Replica<Balance>> replicas[3];
  for (std::uint32_t i = 0; i < 2; ++i) replicas[i] = start_balance(*nodes.node(i), 0, 2 * i);
  const auto has_stopped = [&](std::size_t i) { return !replicas[i]->status().problem.empty(); };
  for (const char* command : {"add", "double"}) ASSERT_TRUE(replicas[0]->propose(command).get());
  const Index last = replicas[0]->propose("add").get().value().index;
  ASSERT_TRUE(replicas[0]->snapshot().get());
  wait_until([&] { return Index(fetched_index) > last; });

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
  std::atomic<bool> is_of_first = false;
  Nodes nodes({.nodes = 3, .on_notice = [&](const Notice& notice) {
                 if (notice.event == "snapshot_fetched")
                   is_of_first = notice.text.contains("from node 1");
               }});
  std::unique_ptr<Replica<Balance>> replicas[3];
  for (std::size_t i = 0; i < 2; ++i) replicas[i] = start_balance(*nodes.node(i), 0);
  const Index last = replicas[0]->propose("add").get().value().index;
  ASSERT_TRUE(replicas[0]->snapshot().get());
  wait_until([&] { return replicas[0]->status().first_index > last; });
  replicas[2] = start_balance(*nodes.node(2), 0);
  ASSERT_EQ(balance_of(*replicas[2]), 1);
  wait_until([&] {
    const auto index = [&](std::size_t i) { return replicas[i]->status().snapshot_index; };
    return (index(0) == index(1) && index(1) == index(2)) || !replicas[2]->snapshot().get();
  });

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
