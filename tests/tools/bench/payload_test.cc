#include "tools/bench/payload.h"

#include <gtest/gtest.h>

#include "engine/codec/compressor.h"

namespace sluice::tools {
namespace {

/// By how much lz4 shrinks a batch of 1,000 entries of 256 bytes.
double shrinkage(bool json) {
  BenchPayload payload(7, 256, json);
  std::vector<std::byte> bytes(1u << 20);
  BatchBuilder builder(bytes, {});
  for (std::uint64_t number = 8000; number < 9000; ++number) {  // across the end of the block
    const auto entry = payload.entry(number, 123'456'789'000);
    EXPECT_TRUE(payload.matches(number, entry));
    EXPECT_TRUE(builder.append(entry));
  }
  const double plain_bytes = builder.finish().size_bytes();
  return plain_bytes / codec::Compressor().compress(Codec::kLz4, bytes).size_bytes();
}

TEST(BenchPayloadOfJson, Lz4ShrinksItAsTheManualSays) {
  EXPECT_GT(shrinkage(true), 2.55);
  EXPECT_LT(shrinkage(true), 2.8);
}

TEST(BenchPayloadOfMixedSizes, EachGroupGetsTheSizesByTheirWeights) {
  const auto shapes = std::make_shared<EntryShapes>(mixed_sizes({"16:3", "1KiB"}));
  EXPECT_EQ(shapes->mean_bytes(), 268u);
  BenchPayload payload(7, shapes->bytes_max(), /*json=*/false, shapes);
  int large = 0;
  for (std::uint64_t number = 0; number < 16'000; number += 4) {
    const auto entry = payload.entry(number);
    EXPECT_TRUE(payload.matches(number, entry));
    EXPECT_FALSE(payload.matches(number, entry.first(entry.size() - 1)));
    large += entry.size() == 1024;
  }
  EXPECT_NEAR(large, 1000, 100);
}

}  // namespace
}  // namespace sluice::tools
