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

  /// Seconds pass, each with quick writes, a wait of `stalled_ms`, and file operations of 250 ms.
  bool slow_after_stalls(std::uint32_t seconds, std::uint64_t stalled_ms) {
    for (; seconds > 0; --seconds) {
      counters_.stalled_ns += stalled_ms * 1'000'000;
      counters_.file_operations_us2 += std::uint64_t{4} * 250'000 * 250'000;
      counters_.file_operations_ns += 1'000'000'000;
      (void)slow_after(1, stalled_ms < 1'000 ? 1 : 0);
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

TEST_F(SlowDiskTest, WaitsForSegmentsCountAlthoughNothingIsWritten) {
  EXPECT_TRUE(slow_after_stalls(4, 1'000));
  EXPECT_TRUE(slow_after(SlowDisk::kLooksOfStalls, 1));
  EXPECT_FALSE(slow_after(SlowDisk::kLooksToWell, 1));
}

TEST_F(SlowDiskTest, WaitsAddUpOverQuickSecondsBetweenThem) {
  for (int i = 0; i < 4; ++i) {
    (void)slow_after_stalls(1, 700);
    (void)slow_after_stalls(1, 0);
  }
  EXPECT_TRUE(disk_.is_slow());
}

TEST_F(SlowDiskTest, SlowFileOperationsThatHoldUpLittleDoNotCount) {
  EXPECT_FALSE(slow_after_stalls(100, 150));
  EXPECT_NEAR(disk_.write_us(), 250'000, 1) << "this node is no better than a leader that waits";
  for (const NodeId node : {NodeId(2), NodeId(3)}) disk_.hear(node, disk_.write_us());
  EXPECT_FALSE(slow_after_stalls(100, 1'000));
}

TEST_F(SlowDiskTest, WaitsAreNotComparedWithWhatAFormerLeaderHeardLongAgo) {
  EXPECT_FALSE(slow_after(SlowDisk::kLooksOfStalls, 1));
  EXPECT_FALSE(slow_after_stalls(20, 700));
  for (const NodeId node : {NodeId(2), NodeId(3)}) disk_.hear(node, 1'000);
  EXPECT_TRUE(slow_after_stalls(SlowDisk::kLooksToSlow, 700));
}

TEST_F(SlowDiskTest, OnePauseOfTheProcessIsNoStall) {
  (void)slow_after_stalls(1, 60'000);
  for (int i = 0; i < 20; ++i) EXPECT_FALSE(slow_after(1, 1));
}

}  // namespace
}  // namespace sluice::shard
