#include "tools/bench/settings.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace sluice::tools {
namespace {

std::uint64_t segment_mib(std::uint32_t shards, std::uint64_t batch_bytes = 1u << 20) {
  BenchReport report;
  report.shards = shards;
  report.batch_bytes_max = batch_bytes;
  fit_to_shards(report);
  return report.segment_bytes >> 20;
}

TEST(BenchSettings, ManyThreadsGetSmallerSegments) {
  EXPECT_EQ(segment_mib(1), 64u);
  EXPECT_EQ(segment_mib(2), 64u);
  EXPECT_EQ(segment_mib(3), 32u);
  EXPECT_EQ(segment_mib(8), 16u);
  EXPECT_EQ(segment_mib(64), 8u);
  EXPECT_EQ(segment_mib(64, 3u << 20), 32u) << "a segment holds several batches";
}

}  // namespace
}  // namespace sluice::tools
