#include "tools/bench/timeline.h"

#include <gtest/gtest.h>

namespace sluice::tools {
namespace {

TEST(BenchTimeline, AStallIsASecondWithoutEntries) {
  constexpr std::uint64_t kMs = 1'000'000;
  BenchTimeline timeline;
  timeline.record(1, 99, true);  // of the warm-up
  timeline.begin(500 * kMs, 3);
  timeline.record(600 * kMs, 10, true);
  timeline.record(1499 * kMs, 20, true);
  timeline.record(2600 * kMs, 30, true);
  timeline.record(3600 * kMs, 40, /*is_acknowledged=*/false);
  timeline.end(3750 * kMs);
  timeline.record(9000 * kMs, 50, true);

  const std::vector<BenchSecond> seconds = timeline.take();
  ASSERT_EQ(seconds.size(), 3u);
  EXPECT_EQ(seconds[0].entries, 2u);
  EXPECT_EQ(seconds[0].latency.value().max_ns, 20u);
  EXPECT_EQ(seconds[1].entries, 0u);
  EXPECT_FALSE(seconds[1].latency);
  EXPECT_DOUBLE_EQ(seconds[2].entries_per_s(), 1 / 1.25);
  EXPECT_EQ(seconds[2].latency.value().max_ns, 50u) << "an answer after the end still shows";
}

}  // namespace
}  // namespace sluice::tools
