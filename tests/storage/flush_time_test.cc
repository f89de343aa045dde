// engine/storage/flush_time.h
#include "engine/storage/flush_time.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>

namespace sluice::storage::flush_time_test {
namespace {

constexpr std::uint64_t kMs = 1'000'000;

FlushTime after(std::initializer_list<std::uint64_t> flushes_ms) {
  FlushTime time;
  std::uint64_t now_ns = 0;
  for (const std::uint64_t ms : flushes_ms) {
    time.record(now_ns, now_ns + ms * kMs);
    now_ns += ms * kMs;
  }
  return time;
}

TEST(FlushTime, ItFollowsTheFirstSlowFlushAndForgetsOneStallAtOnce) {
  EXPECT_EQ(after({1, 1, 3000}).expected_ns(), 3000 * kMs);
  EXPECT_EQ(after({1, 3000, 1}).expected_ns(), 1 * kMs);
  EXPECT_EQ(after({3000, 2000, 1}).expected_ns(), 2000 * kMs);
  EXPECT_EQ(after({3000, 3000, 1, 1}).expected_ns(), 1 * kMs);
}

TEST(FlushTime, AFlushCountsOnlyUpToTheCap) {
  EXPECT_EQ(after({600'000}).expected_ns(), FlushTime::kNsMax);
}

TEST(FlushTime, OneStallOfSeveralFlushesIsNoSlowDisk) {
  FlushTime time;
  for (std::uint64_t i = 0; i < 4; ++i) time.record(i * kMs, (3000 + i) * kMs);
  EXPECT_EQ(time.slow_ns(), 0u);
  EXPECT_EQ(after({800, 900}).slow_ns(), 800 * kMs);
  EXPECT_EQ(after({100, 100}).slow_ns(), 0u);
}

}  // namespace
}  // namespace sluice::storage::flush_time_test
