// engine/state/own_stream: when followers can wait for the next batch to hear of a commit.
#include "engine/state/own_stream.h"

#include <gtest/gtest.h>

namespace sluice::state {
namespace {

TEST(OwnStream, NeedsManyLargeBatchesOfThisNodeAlone) {
  OwnStream stream;
  std::uint64_t last = 0, now_ns = 0;
  const auto tick = [&](std::uint64_t batches, std::uint64_t entries, std::uint64_t foreign = 0) {
    for (std::uint64_t i = 0; i < batches; ++i) stream.on_sent(entries);
    return stream.tick(Index(last += batches * entries + foreign), now_ns += 10'000'000);
  };
  EXPECT_TRUE(tick(10, 100));
  EXPECT_FALSE(tick(0, 0));
  EXPECT_FALSE(tick(2, 1000));
  EXPECT_FALSE(tick(100, 2));
  EXPECT_FALSE(tick(10, 100, /*foreign=*/1));
  EXPECT_TRUE(tick(10, 100));
}

}  // namespace
}  // namespace sluice::state
