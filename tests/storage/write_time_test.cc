// engine/storage/write_time: a slow disk shows, and a stall does not.
#include "engine/storage/write_time.h"

#include <gtest/gtest.h>

namespace sluice::storage {
namespace {

TEST(WriteTime, OnlyFrequentSlowWritesReachTheLimitOfHealth) {
  constexpr std::uint64_t kSlowMs = 50;
  WriteTime time;
  std::uint64_t now_ns = 0;
  const auto mean_after = [&](std::uint64_t ms, int in_flight = 1) {
    for (int i = 0; i < in_flight; ++i) time.record(now_ns, now_ns + ms * 1'000'000);
    now_ns += ms * 1'000'000;
    return time.mean_ns() / 1'000'000;
  };
  EXPECT_LT(mean_after(900), kSlowMs) << "the first write";
  for (int i = 0; i < 50; ++i) mean_after(2);
  EXPECT_EQ(mean_after(2), 2u);
  EXPECT_LT(mean_after(900, /*in_flight=*/4), kSlowMs);
  for (const std::uint64_t ms : {900u, 2u, 900u, 2u}) EXPECT_LT(mean_after(ms), kSlowMs);
  EXPECT_GT(mean_after(900), kSlowMs);
}

}  // namespace
}  // namespace sluice::storage
