// engine/storage/write_depth: the depth follows what the disk delivers.
#include "engine/storage/write_depth.h"

#include <gtest/gtest.h>

#include <cmath>
#include <random>

namespace sluice::storage {
namespace {

constexpr std::uint32_t kDeep = 4;

/// A disk under full load. Its speed changes by up to a tenth from slice to slice.
class WriteDepthTest : public testing::Test {
 protected:
  /// The disk is fastest at the depth `best`, and loses a fifth for each step away from it. Returns
  /// the share of the slices that had this depth.
  double run(std::uint32_t best, int slices) {
    int best_slices = 0;
    for (int i = 0; i < slices; ++i) {
      best_slices += depth_.depth() == best;
      const double speed = std::pow(0.8, std::abs(std::log2(depth_.depth()) - std::log2(best)));
      const double noise = 0.9 + static_cast<double>(random_() % 200) / 1000;
      if (contended_) depth_.on_contended();
      now_ns_ += WriteDepth::kSliceNs;
      depth_.on_written(static_cast<std::uint64_t>(has_fixed_rate_ ? 25e6 : 25e6 * noise * speed),
                        now_ns_ - static_cast<std::uint64_t>(2e6 / speed), now_ns_);
    }
    return static_cast<double>(best_slices) / slices;
  }

  WriteDepth depth_{kDeep};
  std::uint64_t now_ns_ = 0;
  bool contended_ = true, has_fixed_rate_ = false;
  std::mt19937 random_{1};
};

TEST_F(WriteDepthTest, ADiskThatLosesByDeepQueuesGetsThemOnlyInTrials) {
  const double share = 1 - run(1, 10'000);
  EXPECT_GT(share, 0);
  EXPECT_LT(share, 0.01);
}

TEST_F(WriteDepthTest, TheDepthFollowsTheDiskBothWays) {
  for (const std::uint32_t best : {kDeep, 1u, 2u, kDeep, 2u, 1u}) {
    (void)run(best, 4 * WriteDepth::kSlicesPerTrial);
    EXPECT_GT(run(best, 1000), 0.96) << best;
  }
}

TEST_F(WriteDepthTest, ADiskThatGainsGetsItsDepthWithinSeconds) {
  (void)run(kDeep, 100);
  EXPECT_GT(run(kDeep, 100), 0.9);
}

TEST_F(WriteDepthTest, UnderAFixedRateTheShorterWaitDecides) {
  has_fixed_rate_ = true;
  EXPECT_GT(run(2, 1000), 0.9);
}

TEST_F(WriteDepthTest, ALightLoadHasNoTrials) {
  contended_ = false;
  EXPECT_EQ(run(2, 1000), 0);
}

TEST_F(WriteDepthTest, ATrialThatWasCutShortIsFollowedByAPause) {
  double trials = 0;
  for (int slice = 0; slice < 1000; ++slice) {
    contended_ = slice % 2 == 0;
    trials += run(2, 1);
  }
  EXPECT_LE(trials, 1000 / WriteDepth::kSlicesPerTrialMin);
}

TEST_F(WriteDepthTest, TheLimitOfWritesHolds) {
  for (const std::uint32_t limit : {1u, 3u}) {
    depth_ = WriteDepth(limit);
    EXPECT_EQ(run(limit + 1, 1000), 0);
  }
}

}  // namespace
}  // namespace sluice::storage
