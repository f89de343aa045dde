// engine/shard/slow_disk: when a disk counts as slow.
#include "engine/shard/cluster/slow_disk.h"

#include <gtest/gtest.h>

#include <array>

namespace sluice::shard {
namespace {

/// Node 1 of three. The writes of the others take 1 ms.
class SlowDiskTest : public testing::Test {
 protected:
  SlowDiskTest() {
    for (const NodeId node : {NodeId(2), NodeId(3)}) disk_.hear(node, 1'000);
  }
  /// Seconds pass, each with one write of `write_ms`, or with none if that is 0.
  bool slow_after(std::uint32_t seconds, std::uint64_t write_ms) {
    for (; seconds > 0; --seconds) {
      counters_.chunks_written += write_ms > 0 ? 1 : 0;
      counters_.write_ns += write_ms * 1'000'000;
      disk_.look(counters_, std::array{NodeId(1), NodeId(2), NodeId(3)});
    }
    return disk_.is_slow();
  }

  SlowDisk disk_;
  storage::CommitCounters counters_;
};

TEST_F(SlowDiskTest, ItBecomesSlowSoonerThanWell) {
  EXPECT_FALSE(slow_after(100, 40));
  EXPECT_FALSE(slow_after(SlowDisk::kLooksToSlow - 1, 500));
  EXPECT_TRUE(slow_after(1, 500));
  EXPECT_TRUE(slow_after(100, 40)) << "near the limit it stays as it is";
  EXPECT_TRUE(slow_after(100, 0));
  EXPECT_TRUE(slow_after(SlowDisk::kLooksToWell - 1, 1));
  EXPECT_FALSE(slow_after(1, 1));
}

TEST_F(SlowDiskTest, SingleSlowWritesDoNotCount) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(slow_after(1, 5'000));
    EXPECT_FALSE(slow_after(10, 0));
    EXPECT_FALSE(slow_after(1, 1));
  }
}

TEST_F(SlowDiskTest, AMajorityMustBeKnownToBeFaster) {
  disk_.hear(NodeId(3), 100'000);
  EXPECT_FALSE(slow_after(100, 500));
  disk_.hear(NodeId(3), 0);
  EXPECT_FALSE(slow_after(100, 500));
}

}  // namespace
}  // namespace sluice::shard
