// The lifetimes of tasks and of their cluster. The node listens, and never answers.
// tests/sim/admin_test.cc has the operations.
#include "engine/admin/cluster.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/io/make_io.h"

namespace sluice::admin {
namespace {

constexpr std::uint32_t kLongMs = 600'000;

class AdminCluster : public ::testing::Test {
 protected:
  AdminCluster() {
    int error = 0;
    io_ = io::make_io({}, error).value();
    socket_ = io_->listen(io_->resolve("127.0.0.1:0").value(), error).value();
  }
  ~AdminCluster() override { io_->close(socket_); }

  std::unique_ptr<Cluster> open(std::uint32_t timeout_ms, client::Events* data_path = nullptr) {
    const std::string address = "127.0.0.1:" + std::to_string(io_->local_port(socket_));
    return Cluster::open({{.nodes = {address}}, timeout_ms, io_.get(), data_path}).value();
  }

  std::unique_ptr<io::Io> io_;
  io::Handle socket_{};
};

Task<void> ask_and_count(Cluster& cluster, int& answers) {
  (void)co_await cluster.log_end(GroupId(1));
  ++answers;
}

Task<void> sleep_and_note(Cluster& cluster, std::uint64_t ms, std::vector<std::uint64_t>& woken) {
  (void)co_await cluster.sleep(ms);
  woken.push_back(ms);
}

Task<int> count_tries(Cluster& cluster, std::uint64_t patience_ms) {
  Retry retry(cluster, patience_ms, /*pause_ms=*/1);
  int tries = 0;
  do ++tries;
  while (co_await retry.again());
  co_return tries;
}

TEST_F(AdminCluster, CloseEndsEveryWaitingTask) {
  const auto cluster = open(kLongMs);
  auto creation = create_groups(*cluster, {});
  auto status = cluster->status_at(0);
  auto sleep = cluster->sleep(kLongMs);
  auto tries = count_tries(*cluster, kLongMs);
  ASSERT_TRUE(cluster->run(cluster->sleep(5)));
  ASSERT_FALSE(creation.done() || status.done() || sleep.done() || tries.done());

  cluster->close();
  while (!cluster->closed()) cluster->turn();
  ASSERT_TRUE(creation.done() && status.done() && sleep.done() && tries.done());
  EXPECT_FALSE(creation.result().has_value());
  EXPECT_FALSE(status.result().reachable);
  EXPECT_FALSE(sleep.result());
  EXPECT_EQ(cluster->log_end(GroupId(0)).result().code, Errc::kShuttingDown);
  EXPECT_EQ(io_->pending(), 0u);
}

TEST_F(AdminCluster, ATaskCanCloseItsCluster) {
  const auto cluster = open(kLongMs);
  auto sleep = cluster->sleep(kLongMs);
  auto end = cluster->log_end(GroupId(0));
  const auto close_soon = [](Cluster& of) -> Task<void> {
    (void)co_await of.sleep(1);
    of.close();
  };
  cluster->run(close_soon(*cluster));
  while (!cluster->closed()) cluster->turn();
  EXPECT_TRUE(sleep.done() && end.done());
}

TEST_F(AdminCluster, TasksThatOutliveTheirClusterNeverGoOn) {
  auto cluster = open(kLongMs);
  int answers = 0;
  std::vector<std::uint64_t> woken;
  const auto question = ask_and_count(*cluster, answers);
  const auto sleep = sleep_and_note(*cluster, kLongMs, woken);
  ASSERT_TRUE(cluster->run(cluster->sleep(5)));
  cluster.reset();
  EXPECT_FALSE(question.done() || sleep.done());
  EXPECT_EQ(answers, 0);
  EXPECT_EQ(io_->pending(), 0u);
}

TEST_F(AdminCluster, ADestroyedTaskGetsNoAnswer) {
  const auto cluster = open(20);
  int of_destroyed = 0, of_kept = 0;
  std::vector<std::uint64_t> woken;
  (void)ask_and_count(*cluster, of_destroyed);
  (void)sleep_and_note(*cluster, 1, woken);
  cluster->run(ask_and_count(*cluster, of_kept));
  while (cluster->client().pending() > 0) cluster->turn();
  EXPECT_EQ(of_destroyed, 0);
  EXPECT_EQ(of_kept, 1);
  EXPECT_TRUE(woken.empty());
}

TEST_F(AdminCluster, AShorterSleepOvertakesALongerOne) {
  const auto cluster = open(kLongMs);
  std::vector<std::uint64_t> woken;
  const auto longer = sleep_and_note(*cluster, kLongMs, woken);
  const std::uint64_t began_ms = cluster->now_ms();
  cluster->run(sleep_and_note(*cluster, 10, woken));
  EXPECT_GE(cluster->now_ms() - began_ms, 10u);
  EXPECT_EQ(woken, std::vector<std::uint64_t>{10});
}

TEST_F(AdminCluster, RunUnlessStopsATaskThatWaits) {
  const auto cluster = open(kLongMs);
  const auto end = cluster->log_end(GroupId(0));
  const std::uint64_t stop_ms = cluster->now_ms() + 30;
  EXPECT_FALSE(cluster->run_unless(end, [&] { return cluster->now_ms() >= stop_ms; }));
  EXPECT_TRUE(cluster->run_unless(cluster->sleep(1), [] { return false; }));
}

TEST_F(AdminCluster, AnExceptionReachesWhoeverRunsTheTask) {
  const auto cluster = open(kLongMs);
  const auto fail = [](Cluster& of) -> Task<int> {
    (void)co_await of.sleep(1);
    throw std::runtime_error("late");
  };
  std::vector<Task<int>> tasks;
  tasks.push_back(fail(*cluster));
  tasks.push_back(count_tries(*cluster, kLongMs));
  EXPECT_THROW((void)cluster->run(when_all(std::move(tasks))), std::runtime_error);
  EXPECT_TRUE(cluster->run(cluster->sleep(5)));
}

TEST_F(AdminCluster, WhenEachKeepsTheOrderAndItsWidth) {
  const auto cluster = open(kLongMs);
  int running = 0, most = 0;
  const auto square = [&](std::size_t i) -> Task<std::size_t> {
    most = std::max(most, ++running);
    (void)co_await cluster->sleep(3 - i % 3);
    --running;
    co_return i* i;
  };
  const auto begin = [&](std::size_t i) { return square(i); };
  EXPECT_EQ(cluster->run(when_each(7, 3, begin)),
            (std::vector<std::size_t>{0, 1, 4, 9, 16, 25, 36}));
  EXPECT_EQ(most, 3);
}

TEST_F(AdminCluster, ASlowTaskOfManyHoldsUpNoOther) {
  const auto cluster = open(20);
  std::size_t begun = 0;
  const auto sleep = [&](std::size_t i) { return ++begun, cluster->sleep(i == 0 ? 60'000 : 0); };
  const auto all = when_each(7, 2, sleep);
  EXPECT_FALSE(cluster->run_unless(all, [&] { return begun == 7; }));
}

TEST_F(AdminCluster, ADataPathGetsOnlyItsOwnOutcomes) {
  struct Appends : client::Events {
    void on_append(std::uint64_t tag, const client::AppendOutcome&) override {
      tags.push_back(tag);
    }
    std::vector<std::uint64_t> tags;
  } appends;
  const auto cluster = open(20, &appends);
  const std::byte data[1]{};
  cluster->client().append(7, {.timeout_ms = 20}, data);
  EXPECT_NE(cluster->run(cluster->append({}, data)).code, Errc::kOk);
  while (cluster->client().pending() > 0) cluster->turn();
  EXPECT_EQ(appends.tags, std::vector<std::uint64_t>{7});
}

}  // namespace
}  // namespace sluice::admin
