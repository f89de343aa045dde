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
    return time.mean_ns(now_ns) / 1'000'000;
  };
  EXPECT_LT(mean_after(900), kSlowMs) << "the first write";
  for (int i = 0; i < 50; ++i) mean_after(2);
  EXPECT_EQ(mean_after(2), 2u);
  EXPECT_LT(mean_after(900, /*in_flight=*/4), kSlowMs);
  for (const std::uint64_t ms : {900u, 2u, 900u, 2u}) EXPECT_LT(mean_after(ms), kSlowMs);
  EXPECT_GT(mean_after(900), kSlowMs);
}

TEST(WriteTime, OnlyALastingSlownessOutlivesAQuietTime) {
  constexpr std::uint64_t kSecondNs = 1'000'000'000, kSlowNs = 50'000'000;
  WriteTime time;
  std::uint64_t now_ns = 0;
  const auto write = [&](int count, std::uint64_t ns) {
    for (int i = 0; i < count; ++i, now_ns += ns) time.record(now_ns, now_ns + ns);
  };
  for (int spell = 0; spell < 2; ++spell) {
    write(8, kSecondNs);
    EXPECT_GT(time.mean_ns(now_ns + 9 * kSecondNs), kSlowNs);
    EXPECT_LT(time.mean_ns(now_ns + 10 * kSecondNs), kSlowNs);
    now_ns += 3600 * kSecondNs;
    write(1, 1000);
    EXPECT_LT(time.mean_ns(now_ns), kSlowNs) << "a fast write does not bring it back";
    write(30, 1000);
  }
  for (int hour = 0; hour < 5; ++hour, now_ns += 3600 * kSecondNs) write(1, kSecondNs);
  EXPECT_GT(time.mean_ns(now_ns), kSlowNs) << "writes are rare, and each one is slow";
}

}  // namespace
}  // namespace sluice::storage
