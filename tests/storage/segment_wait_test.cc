// engine/storage/segment_wait: which waits for a segment count.
#include "engine/storage/segment_wait.h"

#include <gtest/gtest.h>

namespace sluice::storage {
namespace {

constexpr std::uint64_t kWaitMs = 1'000'000;

/// Ticks of 20 ms, before each of which a record finds no segment.
void wait_between(SegmentWait& wait, std::uint64_t from_ms, std::uint64_t to_ms) {
  for (std::uint64_t ms = from_ms; ms < to_ms; ms += 20) {
    wait.on_no_segment(ms * kWaitMs);
    wait.tick((ms + 20) * kWaitMs);
  }
}

TEST(SegmentWait, ALongWaitCountsWholeAndWhileItLasts) {
  SegmentWait wait;
  wait_between(wait, 0, 80);
  wait.on_segment(90 * kWaitMs);
  EXPECT_EQ(wait.sum_ns(), 0u);
  wait_between(wait, 100, 400);
  EXPECT_EQ(wait.sum_ns(), 300 * kWaitMs);
  EXPECT_EQ(wait.current_ns(), 300 * kWaitMs);
  wait.on_segment(410 * kWaitMs);
  EXPECT_EQ(wait.sum_ns(), 310 * kWaitMs);
  EXPECT_EQ(wait.current_ns(), 0u);
}

TEST(SegmentWait, ItEndsWhenNobodyAsks) {
  SegmentWait wait;
  wait_between(wait, 0, 200);
  wait.tick(220 * kWaitMs);
  wait.on_segment(9'000 * kWaitMs);
  EXPECT_EQ(wait.sum_ns(), 200 * kWaitMs);
}

}  // namespace
}  // namespace sluice::storage
