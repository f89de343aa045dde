#include "tools/client/time_search.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::tools {
namespace {

TEST(TimeSearch, FindsTheFirstEntryThatIsNotOlder) {
  const std::vector<std::uint64_t> times{10, 10, 20, 30, 30, 30, 40};  // of the entries from 5 on
  for (std::uint64_t since = 0; since <= 50; since += 5) {
    TimeSearch search(Index(5), Index(12), since);
    while (!search.done()) search.take(times[search.probe().value() - 5]);
    std::uint64_t expected = 5;
    while (expected < 12 && times[expected - 5] < since) ++expected;
    EXPECT_EQ(search.found(), Index(expected)) << since;
  }
}

TEST(TimeSearch, GoesOnWhereATrimmedLogBegins) {
  TimeSearch search(Index(1), Index(9), 30);
  search.trimmed(Index(7));
  EXPECT_GE(search.probe(), Index(7));
  while (!search.done()) search.take(30);
  EXPECT_EQ(search.found(), Index(7));
}

/// One entry for each time, in seconds, from index 1 on.
Index scanned(const std::vector<std::uint64_t>& times, std::uint64_t since) {
  constexpr std::uint64_t kSecond = 1'000'000'000, kStart = 1'900'000'000 * kSecond;
  TimeScan scan(Index(1), kStart + since * kSecond);
  for (std::size_t i = 0; i < times.size(); ++i)
    scan.take(Index(i + 1), kStart + times[i] * kSecond);
  return scan.found();
}

TEST(TimeScan, IsRightForAnyOrderOfTimes) {
  EXPECT_EQ(scanned({10, 20, 20, 30}, 30), Index(4));
  EXPECT_EQ(scanned({10, 20}, 30), Index(3));
  EXPECT_EQ(scanned({10, 40, 1, 1, 1, 20}, 30), Index(2)) << "old times follow a young entry";
  EXPECT_EQ(scanned({10, 1, 1, 40}, 30), Index(2)) << "the age of two entries is not known";
  EXPECT_EQ(scanned({10, 1, 1, 20, 40}, 30), Index(5)) << "a later entry tells it";
}

}  // namespace
}  // namespace sluice::tools
