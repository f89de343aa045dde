// engine/storage/write_depth: the depth follows what the disk delivers.
#include "engine/storage/write_depth.h"

#include <gtest/gtest.h>

#include <random>

namespace sluice::storage {
namespace {

constexpr std::uint32_t kDeep = 4;

/// A disk under full load. Its speed changes by up to a tenth from slice to slice.
class WriteDepthTest : public testing::Test {
 protected:
  /// Returns the share of the slices that had the deeper queue.
  double run(double deep_gain, int slices) {
    int deep_slices = 0;
    for (int i = 0; i < slices; ++i) {
      const bool is_deep = depth_.depth() == kDeep;
      deep_slices += is_deep;
      const double noise = 0.9 + static_cast<double>(random_() % 200) / 1000;
      if (contended_) depth_.on_contended();
      now_ns_ += WriteDepth::kSliceNs;
      depth_.on_written(static_cast<std::uint64_t>(25e6 * noise * (is_deep ? deep_gain : 1)),
                        now_ns_);
    }
    return static_cast<double>(deep_slices) / slices;
  }

  WriteDepth depth_{kDeep};
  std::uint64_t now_ns_ = 0;
  bool contended_ = true;
  std::mt19937 random_{1};
};

TEST_F(WriteDepthTest, ADiskThatLosesByDeepQueuesGetsThemOnlyInTrials) {
  const double share = run(0.85, 10'000);
  EXPECT_GT(share, 0);
  EXPECT_LT(share, 0.01);
}

TEST_F(WriteDepthTest, TheDepthFollowsTheDiskBothWays) {
  (void)run(1.5, 2 * WriteDepth::kSlicesPerTrial);
  EXPECT_GT(run(1.5, 1000), 0.96);
  (void)run(0.8, 2 * WriteDepth::kSlicesPerTrial);
  EXPECT_LT(run(0.8, 1000), 0.04);
}

TEST_F(WriteDepthTest, ALightLoadHasNoTrials) {
  contended_ = false;
  EXPECT_EQ(run(1.5, 1000), 0);
}

TEST(WriteDepth, TheLimitOfWritesHolds) { EXPECT_EQ(WriteDepth(1).depth(), 1u); }

}  // namespace
}  // namespace sluice::storage
