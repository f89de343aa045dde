#include "tools/bench/settings.h"

#include <gtest/gtest.h>

#include <utility>

namespace sluice::tools {
namespace {

/// The segment and the tail, in MiB.
std::pair<int, int> fitted(std::uint32_t shards, std::uint64_t batch_bytes = 1u << 20,
                           bool keeps_segments = false) {
  BenchSettings settings;
  settings.report.shards = shards;
  settings.report.batch_bytes_max = batch_bytes;
  fit_to_shards(settings, keeps_segments);
  return {static_cast<int>(settings.report.segment_bytes >> 20),
          static_cast<int>(settings.tail_bytes >> 20)};
}

TEST(BenchSettings, ManyThreadsGetSmallerSegmentsAndTails) {
  EXPECT_EQ(fitted(1), std::pair(64, 0));
  EXPECT_EQ(fitted(2), std::pair(64, 0));
  EXPECT_EQ(fitted(3), std::pair(32, 32));
  EXPECT_EQ(fitted(8), std::pair(16, 16));
  EXPECT_EQ(fitted(64), std::pair(8, 16));
  EXPECT_EQ(fitted(64, 3u << 20), std::pair(32, 0)) << "a segment holds several batches";
  EXPECT_EQ(fitted(8, 1u << 20, /*keeps_segments=*/true), std::pair(64, 0));
}

}  // namespace
}  // namespace sluice::tools
