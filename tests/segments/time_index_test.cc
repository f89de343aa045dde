// segments/time_index: which entries are known to be older than a moment.
#include "segments/time_index.h"

#include <gtest/gtest.h>

#include <random>

namespace sluice::segments {
namespace {

constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::uint64_t kYear = 365 * 86'400 * kSecond;
constexpr std::uint64_t kStart = 60 * kYear;

/// One entry a second, from index 1 on.
TimeIndex seconds(std::uint64_t count) {
  TimeIndex times;
  for (std::uint64_t i = 0; i < count; ++i) {
    times.append(Index(i + 1), kStart + i * kSecond);
  }
  return times;
}

TEST(TimeIndex, AnEntryIsOldWhenOneBehindItIs) {
  const TimeIndex times = seconds(10);
  const std::uint64_t now = kStart + 10 * kSecond;
  EXPECT_EQ(times.end_of_older(kStart, now), Index(0));
  EXPECT_EQ(times.end_of_older(kStart + 1, now), Index(2));
  EXPECT_EQ(times.end_of_older(kStart + 5 * kSecond, now), Index(6));
  EXPECT_EQ(times.end_of_older(now, now), Index(11)) << "all of them";
}

TEST(TimeIndex, ALongLogIsKnownToA32ndOfItsAge) {
  constexpr std::uint64_t kCount = 1'000'000;
  const TimeIndex times = seconds(kCount);
  const std::uint64_t now = kStart + kCount * kSecond;
  for (std::uint64_t old = kCount / 10; old < kCount; old += kCount / 10) {
    const Index end = times.end_of_older(kStart + old * kSecond, now);
    EXPECT_LE(end, Index(old + 1));
    EXPECT_GE(end + kCount / 32, Index(old));
  }
}

TEST(TimeIndex, AClockAheadMakesNothingYoung) {
  TimeIndex times = seconds(10);
  times.append(Index(20), kStart + 10 * kYear);
  times.append(Index(29), kStart + 11 * kSecond);
  ASSERT_TRUE(times.lacks_time(kStart + 11 * kSecond, kStart + 12 * kSecond));
  times.append_trim(Index(30), kStart + 12 * kSecond);
  const std::uint64_t now = kStart + 100 * kSecond;
  EXPECT_EQ(times.end_of_older(kStart + 50 * kSecond, now), Index(31));
}

TEST(TimeIndex, ACopiedStampDoesNotDateWhatAClockAheadStamped) {
  TimeIndex times = seconds(10);
  times.append(Index(20), kStart + 10 * kYear);
  times.append(Index(30), kStart + 11 * kSecond);
  EXPECT_EQ(times.end_of_older(kStart + 50 * kSecond, kStart + 100 * kSecond), Index(11));
}

TEST(TimeIndex, ATrimAmongManyStampsFromTheFutureIsRemembered) {
  TimeIndex times;
  for (std::uint64_t i = 1; i <= 2000; ++i) {
    if (i == 1000) {
      times.append_trim(Index(i), kStart + i * kSecond);
    } else {
      times.append(Index(i), kStart + kYear + i * kSecond);
    }
  }
  EXPECT_EQ(times.end_of_older(kStart + 1500 * kSecond, kStart + 2000 * kSecond), Index(1001));
}

TEST(TimeIndex, WrongStampsDoNotAskForOneTrimAfterTheOther) {
  TimeIndex times = seconds(10);
  const std::uint64_t now = kStart + 100 * kSecond;
  times.append(Index(11), now + kYear);
  times.append(Index(12), now + 50 * kSecond);
  times.append_trim(Index(13), now);
  EXPECT_FALSE(times.lacks_time(now - kSecond, now));
  EXPECT_TRUE(times.lacks_time(now + kSecond, now + 2 * kSecond));
}

TEST(TimeIndex, WhatAClockAheadStampedLastIsNotOld) {
  TimeIndex times = seconds(10);
  times.append(Index(20), kStart + 10 * kYear);
  const std::uint64_t now = kStart + 100 * kSecond;
  EXPECT_LE(times.end_of_older(kStart + 50 * kSecond, now), Index(11));
}

TEST(TimeIndex, AClockBehindMakesNothingOld) {
  TimeIndex times = seconds(10);
  times.append(Index(20), kStart - 10 * kYear);
  const std::uint64_t now = kStart + 12 * kSecond;
  EXPECT_EQ(times.end_of_older(kStart - kYear, now), Index(0));
  EXPECT_LE(times.end_of_older(kStart + 11 * kSecond, now), Index(11));
}

TEST(TimeIndex, ATrimDoesNotForgetThatAClockWasBehind) {
  TimeIndex times = seconds(10);
  for (std::uint64_t i = 0; i < 10; ++i) {
    times.append(Index(11 + i), kStart + i * kSecond);  // ten seconds behind
  }
  times.trim_to(Index(11));
  EXPECT_LE(times.end_of_older(kStart + 8 * kSecond, kStart + 20 * kSecond), Index(11));
}

TEST(TimeIndex, AClockThatBeganAnewSaysNothing) {
  TimeIndex times;
  for (std::uint64_t i = 0; i < 10; ++i) times.append(Index(1 + i), i * kSecond);
  EXPECT_EQ(times.end_of_older(kStart, kStart + kSecond), Index(0));
  times.append(Index(11), kStart);
  EXPECT_EQ(times.end_of_older(kStart + 1, kStart + kSecond), Index(12));
}

TEST(TimeIndex, AnEntryBeforeALongPauseIsAsOldAsItsOwnStamp) {
  TimeIndex times = seconds(3);
  constexpr std::uint64_t kPause = 6 * 86'400 * kSecond;
  times.append(Index(4), kStart + kPause);
  EXPECT_EQ(times.end_of_older(kStart + kPause / 2, kStart + kPause), Index(4));
}

bool any(Index) { return true; }

TEST(TimeIndex, NoOrderOfStampsMakesAYoungEntryOld) {
  constexpr std::uint64_t kNow = kStart + 10'000 * kSecond, kBefore = kStart + 5'000 * kSecond;
  std::mt19937_64 random(1);
  for (int round = 0; round < 200; ++round) {
    TimeIndex times;
    const std::uint64_t young = 1 + random() % 400;
    for (std::uint64_t i = 1; i <= 800; ++i) {
      const std::uint64_t old_ns = kStart + (round % 2 == 0 ? i * 6 : random() % 4'000) * kSecond;
      const bool is_future = i > young && random() % 8 == 0;
      const std::uint64_t young_ns = kBefore + (5 + random() % 20) * kSecond;
      times.append(Index(i), i == young ? young_ns : is_future ? kNow + kYear : old_ns);
      ASSERT_LE(times.end_of_older(kBefore, kNow), Index(young)) << round;
      ASSERT_LE(times.end_of_earlier_stamps(kBefore, any), Index(young)) << round;
    }
  }
}

TEST(TimeIndex, ATrimDatesEntriesWithWrongStamps) {
  for (const std::uint64_t wrong_ns : {kStart + kYear, kStart - kYear}) {
    TimeIndex times = seconds(10);
    const std::uint64_t now = kStart + 100 * kSecond;
    EXPECT_FALSE(times.lacks_time(now - kSecond, now));
    times.append(Index(11), wrong_ns);
    EXPECT_TRUE(times.lacks_time(now - kSecond, now));
    times.append_trim(Index(12), now);
    EXPECT_FALSE(times.lacks_time(now + kSecond, now + 2 * kSecond));
    EXPECT_EQ(times.end_of_older(now, now + kSecond), Index(11));
    EXPECT_EQ(times.end_of_older(now + 1, now + kSecond), Index(13));
  }
}

TEST(TimeIndex, AReaderSkipsMostOfTheOlderEntries) {
  const Index end = seconds(10'000).end_of_earlier_stamps(kStart + 9'000 * kSecond, any);
  EXPECT_LE(end, Index(9'001));
  EXPECT_GE(end, Index(9'000 - 10'000 / 32));
}

TEST(TimeIndex, WhatLeavesTheLogIsForgotten) {
  TimeIndex times = seconds(10);
  times.truncate_from(Index(6));
  times.append(Index(6), kStart + 20 * kSecond);
  const std::uint64_t now = kStart + 30 * kSecond;
  EXPECT_EQ(times.end_of_older(kStart + 10 * kSecond, now), Index(6));
  times.trim_to(Index(6));
  EXPECT_LE(times.end_of_older(kStart + 10 * kSecond, now), Index(6));
  EXPECT_EQ(times.end_of_older(now, now), Index(7));
}

}  // namespace
}  // namespace sluice::segments
