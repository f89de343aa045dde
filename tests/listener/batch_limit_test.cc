// Nodes with different limits for batches use the smallest one.
#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <vector>

#include "engine/replica/replica.h"
#include "tests/listener/watcher.h"

namespace sluice {
namespace {

constexpr std::uint32_t kSmall = 64u << 10, kLarge = 2u << 20, kBesideBytes = 100;

struct Idle : StateMachine {
  struct Nothing : Snapshot {
    void write(SnapshotWriter&) override {}
  };
  void apply(std::span<const Entry>, Replies&) override {}
  std::unique_ptr<Snapshot> freeze() override { return std::make_unique<Nothing>(); }
  void restore(SnapshotReader&) override {}
};

class BatchLimitTest : public testing::Test {
 protected:
  void restart(std::size_t position, std::uint32_t limit) {
    if (nodes_.node(position) != nullptr) nodes_.stop(position);
    nodes_.config(position).batch_bytes_max = limit;
    nodes_.start(position);
  }
  /// Makes a node the leader, and waits until its limit is `limit`.
  std::unique_ptr<Watcher> lead(std::size_t position, std::uint32_t limit) {
    host_ = nodes_.node(position)->listener_host();
    host_->claim({{GroupId(0)}});
    auto watcher = std::make_unique<Watcher>(*nodes_.node(position));
    EXPECT_TRUE(watcher->until([&] {
      return watcher->views[{}].leads && host_->payload_bytes_max() == limit - kBesideBytes;
    }));
    return watcher;
  }
  /// Appends once a leader takes it.
  Errc append(std::size_t size_bytes) {
    return NodeClient(*nodes_.node(0)).run([&](auto& client) {
      client.append(0, {.timeout_ms = kPatienceMs}, bytes_of(std::string(size_bytes, 'x')));
    });
  }
  bool catches_up(std::size_t position, Index index) {
    Watcher follower(*nodes_.node(position));
    return follower.until([&] { return follower.views[{}].data_index >= index; });
  }

  std::atomic<bool> refused_ = false;
  Nodes nodes_{{.nodes = 3,
                .election_timeout_ms = 600,
                .batch_bytes_max = kSmall,
                .on_notice =
                    [this](const Notice& notice) {
                      if (notice.text.contains("the logs have batches of")) refused_ = true;
                    },
                .adjust = [](Config& config) { config.segment_bytes = 16u << 20; }}};
  std::shared_ptr<ListenerHost> host_;
};

TEST_F(BatchLimitTest, TheLimitRisesWithTheLastNodeAlsoIfThatIsDown) {
  (void)leader_of(nodes_);
  restart(0, kLarge);
  auto leader = lead(0, kSmall);
  ASSERT_TRUE(leader->until([&] { return host_->connected_nodes().size() == 3; }));
  nodes_.stop(2);
  const std::string fitting(kSmall - kBesideBytes, 'x');
  // More than one frame of the smaller limit, for the node that is down.
  for (int i = 0; i < 40; ++i) ASSERT_EQ(leader->append(fitting).code, Errc::kOk);
  EXPECT_EQ(leader->append(fitting + "12345678").code, Errc::kTooLarge);
  EXPECT_EQ(append(kSmall), Errc::kTooLarge);

  // The second node hears the limit of the third from the first.
  restart(1, kLarge);
  leader = lead(1, kSmall);
  EXPECT_EQ(leader->append(std::string(kSmall, 'x')).code, Errc::kTooLarge);
  restart(2, kSmall);
  EXPECT_TRUE(catches_up(2, leader->append("x").index));

  restart(2, kLarge);
  leader = lead(1, kLarge);
  const auto large = leader->append(std::string(kLarge - kBesideBytes, 'x'));
  ASSERT_EQ(large.code, Errc::kOk);
  EXPECT_TRUE(catches_up(2, large.index));
  EXPECT_FALSE(refused_);
}

TEST_F(BatchLimitTest, ACommandAboveTheLimitIsRefusedAndHoldsUpNoOther) {
  (void)leader_of(nodes_);
  const auto propose_at = [&](auto& replica, std::size_t size_bytes) {
    return replica->propose(std::string(size_bytes, 'x')).get();
  };
  {
    // The first command waits until the cluster's features are active.
    const auto before = std::move(nodes_.node(0)->replicate<Idle>(GroupId(0)).value());
    ASSERT_TRUE(Watcher(*nodes_.node(0)).until([&] { return propose_at(before, 1).has_value(); }));
  }
  restart(0, kLarge);
  const auto leader = lead(0, kSmall);
  const auto replica = std::move(nodes_.node(0)->replicate<Idle>(GroupId(0)).value());
  ASSERT_TRUE(leader->until([&] { return propose_at(replica, 1).has_value(); }));
  EXPECT_EQ(propose_at(replica, kSmall).error(), Errc::kTooLarge);
  EXPECT_TRUE(propose_at(replica, 1).has_value());
}

TEST_F(BatchLimitTest, CommandsThatWaitWhileTheLimitFallsAreCommitted) {
  (void)leader_of(nodes_);
  for (const std::size_t position : {0u, 1u, 2u}) restart(position, kLarge);
  const auto leader = lead(0, kLarge);
  const auto replica =
      std::move(nodes_.node(0)->replicate<Idle>(GroupId(0), {.timeout_ms = kPatienceMs}).value());
  ASSERT_TRUE(leader->until([&] { return replica->propose("x").get().has_value(); }));
  for (const std::size_t position : {1u, 2u}) nodes_.stop(position);
  ASSERT_TRUE(leader->until([&] { return !leader->views[{}].leads; }));
  const std::string half(kSmall / 2, 'x');
  std::vector<decltype(replica->propose(half))> waiting;
  for (int i = 0; i < 100; ++i) waiting.push_back(replica->propose(half));
  for (const std::size_t position : {1u, 2u}) restart(position, kSmall);
  for (auto& command : waiting) ASSERT_TRUE(command.get().has_value());
}

TEST_F(BatchLimitTest, ANodeThatCannotTakeTheLogIsRefusedAndLowersNothing) {
  (void)leader_of(nodes_);
  for (const std::size_t position : {0u, 1u, 2u}) restart(position, kLarge);
  auto leader = lead(0, kLarge);
  restart(2, kSmall);  // going back is possible until a larger batch exists
  leader = lead(0, kSmall);
  restart(2, kLarge);
  leader = lead(0, kLarge);
  nodes_.stop(2);
  const std::string large(2 * kSmall, 'x');
  ASSERT_EQ(leader->append(large).code, Errc::kOk);
  restart(2, kSmall);
  ASSERT_TRUE(leader->until([&] { return refused_.load(); }));
  const auto again = leader->append(large);
  ASSERT_EQ(again.code, Errc::kOk);
  restart(2, kLarge);
  EXPECT_TRUE(catches_up(2, again.index));
}

}  // namespace
}  // namespace sluice
