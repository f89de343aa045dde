#include "engine/shard/common/rota.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace sluice::shard {
namespace {

constexpr std::uint64_t kRotaPeriodNs = 1'000'000'000, kRotaTickNs = 10'000'000;

TEST(Rota, EachItemHasOneTurnInAPeriodAndNoTickHasMany) {
  for (const std::size_t count : {1uz, 64uz, 65uz, 1000uz, 10'000uz}) {
    Rota rota(kRotaPeriodNs);
    std::vector<int> turns(count);
    for (std::uint64_t now_ns = 0; now_ns < 20 * kRotaPeriodNs; now_ns += kRotaTickNs) {
      const auto due = rota.due(kRotaPeriodNs + now_ns, count);
      EXPECT_LE(due.end - due.first, std::max(Rota::kAtOnce, count / 100 + 1));
      for (std::size_t at = due.first; at < due.end; ++at) ++turns[at];
    }
    EXPECT_EQ(turns.front(), 20) << count;
    EXPECT_GE(std::ranges::min(turns), 19) << count;
    EXPECT_LE(std::ranges::max(turns), 20) << count;
  }
}

TEST(Rota, ItemsMayLeaveInTheMiddleOfAPeriod) {
  Rota rota(kRotaPeriodNs);
  (void)rota.due(kRotaPeriodNs, 1000);
  EXPECT_EQ(rota.due(kRotaPeriodNs + kRotaPeriodNs / 2, 1000).end, 564u);
  const auto none = rota.due(kRotaPeriodNs + kRotaPeriodNs / 2 + kRotaTickNs, 10);
  EXPECT_EQ(none.first, none.end);
  const auto again = rota.due(2 * kRotaPeriodNs, 10);
  EXPECT_EQ(again.first, 0u);
  EXPECT_EQ(again.end, 10u);
}

}  // namespace
}  // namespace sluice::shard
