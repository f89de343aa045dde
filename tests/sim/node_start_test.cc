// engine/node/node_start on a simulated disk.
#include "engine/node/node_start.h"

#include <gtest/gtest.h>

#include "engine/storage/reserve_mark.h"
#include "engine/storage/restore_mark.h"
#include "tests/sim/lab.h"

namespace sluice::sim {
namespace {

/// The members are those that the cluster named, as with `--join`.
class JoiningStart : public testing::Test {
 protected:
  JoiningStart() {
    config_.cluster_name = "joined";
    config_.data_dir = "/data";
    config_.listen = "m0:80";
    config_.node_id = NodeId(2);
  }

  /// The power fails before a shard runs.
  void start_and_crash(const std::function<void(SimIo&, shard::NodeStart&)>& when_open) {
    lab_.run_program([&](SimIo& io) {
      const auto node = shard::NodeStart::open(io, config_, 1);
      ASSERT_TRUE(node) << node.error();
      when_open(io, **node);
      EXPECT_EQ((*node)->prepare_streams(), "");
      (*node)->stop_access();
    });
    lab_.machines[0].disk->crash();
  }

  Lab lab_;
  Config config_;
  std::vector<PeerAddress> founders_{{NodeId(1), "m1:80"}};
};

TEST_F(JoiningStart, TheNextStartKnowsTheCluster) {
  const auto joined = catalogue::apply(
      catalogue::founded_by(founders_),
      {.kind = catalogue::Change::Kind::kJoin, .address = config_.listen, .token = 7});
  config_.catalogue = catalogue::encode(joined.value().catalogue);
  for (int start = 0; start < 2; ++start) {
    start_and_crash([](SimIo&, shard::NodeStart& node) { EXPECT_EQ(node.other_members(), 1u); });
    config_.catalogue.clear();
  }
}

TEST_F(JoiningStart, S36_ADirectoryOfAnOlderVersionKeepsAReserveOfThree) {
  founders_.push_back({config_.node_id, config_.listen});
  config_.peers = founders_;
  for (int start = 0; start < 2; ++start) {
    start_and_crash([&](SimIo&, shard::NodeStart& node) {
      EXPECT_EQ(shard::segment_options(node.shard_options(ShardId(0))).reserve_segments, 4u);
    });
  }
  lab_.run_program([&](SimIo& io) { storage::kReserveOfFour.remove(io, config_.data_dir); });
  start_and_crash([&](SimIo&, shard::NodeStart& node) {
    EXPECT_EQ(shard::segment_options(node.shard_options(ShardId(0))).reserve_segments, 3u);
  });
}

TEST_F(JoiningStart, ADirectoryThatWasMadeToFoundCannotJoin) {
  founders_.push_back({config_.node_id, config_.listen});
  config_.peers = founders_;
  start_and_crash([](SimIo&, shard::NodeStart&) {});
  config_.peers.clear();
  const auto grown =
      catalogue::apply(catalogue::founded_by(founders_),
                       {.kind = catalogue::Change::Kind::kJoin, .address = "m2:80", .token = 7});
  config_.catalogue = catalogue::encode(grown.value().catalogue);
  lab_.run_program([&](SimIo& io) {
    const auto node = shard::NodeStart::open(io, config_, 1);
    ASSERT_FALSE(node);
    EXPECT_TRUE(node.error().contains("cannot join one as node 2")) << node.error();
  });
}

TEST_F(JoiningStart, ADirectoryThatAnOlderVersionRestoredCannotJoin) {
  founders_.push_back({config_.node_id, config_.listen});
  lab_.run_program([&](SimIo& io) {
    const auto made = storage::open_directory(
        io, "/data", {.directory = {}, .node = config_.node_id, .cluster_name = "joined"}, 1);
    io.close(made.value().lock);
    EXPECT_EQ(storage::write_restore_mark(io, "/data", {.digest = 5, .groups = 1}), 0);
    for (const std::uint64_t identity : {0u, 7u}) {
      catalogue::Catalogue members = catalogue::founded_by(founders_);
      members.revision = 1;
      members.founding = identity;
      config_.catalogue = catalogue::encode(members);
      const auto node = shard::NodeStart::open(io, config_, 1);
      ASSERT_FALSE(node);
      EXPECT_TRUE(node.error().contains("cannot join one as node 2")) << node.error();
    }
  });
}

TEST_F(JoiningStart, ARestoredFounderStillHasToCompareItsLogs) {
  founders_.push_back({config_.node_id, config_.listen});
  config_.catalogue = catalogue::encode(catalogue::founded_by(founders_));
  start_and_crash([](SimIo& io, shard::NodeStart&) {
    EXPECT_EQ(storage::write_restore_mark(io, "/data", {.digest = 5, .groups = 1}), 0);
  });
  for (int start = 0; start < 2; ++start) {
    start_and_crash([](SimIo&, shard::NodeStart& node) {
      EXPECT_EQ(node.shard_options(ShardId(0)).restored_digest, 5u);
    });
  }
}

}  // namespace
}  // namespace sluice::sim
