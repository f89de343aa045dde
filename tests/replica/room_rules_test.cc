// How much a log may grow until its next snapshot.
#include "engine/state/room_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <vector>

namespace sluice::state::room_rules_test {
namespace {

constexpr std::uint64_t kMiB = 1u << 20, kSecondNs = 1'000'000'000;

/// Logs that use all their credit, and get no snapshot.
struct World {
  [[nodiscard]] DiskRoom disk() const {
    auto room_bytes = static_cast<std::int64_t>(free_bytes);
    for (const LogSizes& log : logs) room_bytes -= static_cast<std::int64_t>(log.owed_bytes());
    return {free_bytes, room_bytes, logs.size(), kMiB};
  }
  void fill(std::size_t first_logs) {
    for (std::size_t turn = 0; turn < 2000 * first_logs; ++turn) {
      LogSizes& log = logs[turn % first_logs];
      const std::uint64_t bytes = std::min(credit_of(log, disk()), kMiB);
      log.backlog_bytes += bytes;
      free_bytes -= bytes;
    }
  }

  std::uint64_t free_bytes = 0;
  std::vector<LogSizes> logs;
};

TEST(RoomRules, TheNextFilesFitAndAQuietLogKeepsItsCredit) {
  for (const std::size_t busy : {1u, 2u, 30u}) {
    World world{1000 * kMiB, std::vector<LogSizes>(busy + 1)};
    world.fill(busy);
    EXPECT_LT(credit_of(world.logs.front(), world.disk()), 4096u);
    EXPECT_GT(world.disk().room_bytes, 0);
    EXPECT_GT(world.logs.front().backlog_bytes * busy, 400 * kMiB);
    EXPECT_GT(credit_of(world.logs.back(), world.disk()), kMiB);
  }
}

TEST(RoomRules, ALogThatCanNeverBeCompactedStopsNoOther) {
  const World world{400 * kMiB, {{.backlog_bytes = 600 * kMiB}, {}}};
  EXPECT_EQ(credit_of(world.logs[0], world.disk()), 0u);
  EXPECT_EQ(credit_of(world.logs[1], world.disk()), 50 * kMiB);
}

TEST(RoomRules, WithoutFreeSpaceALogGrowsAsFarAsItsSpareFileAndHalfASegment) {
  World world{0, {{.snapshot_bytes = kMiB}}};
  LogSizes& log = world.logs[0];
  log.file_bytes = log.next_file_bytes();
  EXPECT_EQ(credit_of(log, world.disk()), 0u);
  log.file_bytes += 1000;
  EXPECT_EQ(credit_of(log, world.disk()), 1000u);
  log.file_bytes += kMiB;
  EXPECT_EQ(credit_of(log, world.disk()), kMiB / 2);
}

TEST(RoomRules, AMinorityDoesNotLimitTheGroup) {
  std::array<std::uint64_t, 3> credits{0, 9, 5};
  EXPECT_EQ(credit_of_majority(credits, 2), 5u);
  std::array<std::uint64_t, 2> connected{7, 3};
  EXPECT_EQ(credit_of_majority(connected, 3), 3u);
}

TEST(RoomRules, AWriterStillMovesAfterTenMinutesOfOnePass) {
  CreditPace pace;
  std::uint64_t credit_bytes = 10'000 * kMiB, last_minute_bytes = 0;
  for (std::uint64_t now_ns = 0; now_ns < 600 * kSecondNs; now_ns += kSecondNs / 100) {
    const auto bytes = static_cast<std::uint64_t>(pace.grant(credit_bytes, 0, 1, now_ns));
    credit_bytes -= bytes;
    if (now_ns >= 540 * kSecondNs) last_minute_bytes += bytes;
  }
  EXPECT_GT(last_minute_bytes, 10 * kMiB);
  // A new snapshot ends the slow pace, and forgives a batch that was too large.
  EXPECT_EQ(pace.grant(1000, -5000, 2, 600 * kSecondNs), 500);
}

}  // namespace
}  // namespace sluice::state::room_rules_test
