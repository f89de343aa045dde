// When a lane's next batch leaves: each rule on both sides of its boundary.
#include "engine/client/send_pace.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>

namespace sluice::client::send_pace_test {
namespace {

constexpr std::size_t kKiB = 1024;
constexpr std::uint64_t kMs = 1'000'000;
constexpr BatchSplit::Surroundings kAlone{.batch_bytes_max = 1024 * kKiB, .others = 0};

/// A batch of `size_bytes` that got its first entry at 0.
constexpr SendPace::OpenBatch batch_of(std::size_t size_bytes) {
  return {.size_bytes = size_bytes, .load_bytes = size_bytes, .opened_ns = 0};
}

TEST(SendPace, ABatchIsFullWhenItHasItsPartOfTheLoad) {
  const SendPace pace;
  EXPECT_FALSE(pace.is_full(100 * kKiB - 1, 200 * kKiB, kAlone));
  EXPECT_TRUE(pace.is_full(100 * kKiB, 200 * kKiB, kAlone));
}

TEST(SendPace, ABatchOfASmallLoadIsNeverFull) {
  const SendPace pace;
  EXPECT_FALSE(pace.is_full(127 * kKiB, 127 * kKiB, kAlone));
  EXPECT_TRUE(pace.is_full(64 * kKiB, 128 * kKiB, kAlone));
  EXPECT_FALSE(pace.is_full(64 * kKiB - 1, 128 * kKiB, kAlone));
}

TEST(SendPace, WhereNodesTakeSmallBatchesTheyAreFullEarlier) {
  const SendPace pace;
  constexpr BatchSplit::Surroundings kSmall{.batch_bytes_max = 16 * kKiB, .others = 0};
  EXPECT_FALSE(pace.is_full(8 * kKiB - 1, 18 * kKiB, kSmall));
  EXPECT_TRUE(pace.is_full(9 * kKiB, 18 * kKiB, kSmall));
}

TEST(SendPace, ASmallBatchWaitsWhileFourAreInFlight) {
  const SendPace pace;
  const auto leaves = [&](std::size_t size_bytes, std::size_t inflight, std::size_t bytes_max) {
    return pace.may_leave(batch_of(size_bytes), size_bytes, inflight,
                          {.batch_bytes_max = bytes_max, .others = 0}, {.answer_ns = kMs}, kMs);
  };
  EXPECT_TRUE(leaves(100, 3, 1024 * kKiB));
  EXPECT_FALSE(leaves(100, 4, 1024 * kKiB));
  EXPECT_FALSE(leaves(32 * kKiB - 1, 4, 1024 * kKiB));
  EXPECT_TRUE(leaves(32 * kKiB, 4, 1024 * kKiB));
  EXPECT_FALSE(leaves(8 * kKiB - 1, 4, 16 * kKiB)) << "half of what a node takes is large, too";
  EXPECT_TRUE(leaves(8 * kKiB, 4, 16 * kKiB));
}

TEST(SendPace, AtACrowdedNodeASmallBatchWaitsForTheOneBefore) {
  const auto leaves = [&](std::size_t size_bytes) {
    return SendPace().may_leave(batch_of(size_bytes), size_bytes, 1, kAlone,
                                {.answer_ns = kMs, .crowded = true}, kMs);
  };
  EXPECT_FALSE(leaves(32 * kKiB - 1));
  EXPECT_TRUE(leaves(32 * kKiB));
}

TEST(SendPace, ARestOfTheLoadWaitsForHalfOfTheTimeBetweenAnswers) {
  const SendPace pace;
  const auto leaves = [&](std::size_t size_bytes, std::uint64_t now_ns) {
    return pace.may_leave(batch_of(size_bytes), 256 * kKiB, 1, kAlone, {.answer_ns = 8 * kMs},
                          now_ns);
  };
  // Two batches of 128 KiB, an answer every 4 ms. Less than an eighth of a batch is a rest.
  EXPECT_FALSE(leaves(16 * kKiB - 1, 2 * kMs - 1));
  EXPECT_TRUE(leaves(16 * kKiB - 1, 2 * kMs));
  EXPECT_TRUE(leaves(16 * kKiB, 0));
}

TEST(SendPace, AnAnswerIsLateAfterThreeTimesTheUsualAnd50Ms) {
  EXPECT_FALSE(SendPace::is_late(kMs, {.answer_ns = kMs}, 51 * kMs - 1));
  EXPECT_TRUE(SendPace::is_late(kMs, {.answer_ns = kMs}, 51 * kMs));
  EXPECT_FALSE(SendPace::is_late(kMs, {.answer_ns = 20 * kMs}, 61 * kMs - 1));
  EXPECT_TRUE(SendPace::is_late(kMs, {.answer_ns = 20 * kMs}, 61 * kMs));
}

TEST(SendPace, With128BatchesOnAConnectionFurtherLanesWaitForThreeAnswers) {
  constexpr PortLoad kBelow{.inflight_batches = 127, .answer_ns = kMs};
  constexpr PortLoad kAt{.inflight_batches = 128, .answer_ns = kMs};
  EXPECT_TRUE(SendPace::has_turn(kMs, kBelow, kMs));
  EXPECT_FALSE(SendPace::has_turn(kMs, kAt, 4 * kMs - 1));
  EXPECT_TRUE(SendPace::has_turn(kMs, kAt, 4 * kMs));
}

TEST(SendPace, MoreLanesSendAtOnceIfTheirBatchesWouldNotGrow) {
  EXPECT_TRUE(SendPace::is_sparse(4096, 4000));
  EXPECT_FALSE(SendPace::is_sparse(4096, 3000));
  PortLoad port{.inflight_batches = 1023, .answer_ns = kMs, .is_sparse = true};
  EXPECT_TRUE(SendPace::has_turn(kMs, port, kMs));
  ++port.inflight_batches;
  EXPECT_FALSE(SendPace::has_turn(kMs, port, kMs));
}

TEST(SendPace, AConnectionTakes16MiBWithoutAnAnswer) {
  EXPECT_TRUE(SendPace::has_window({.inflight_bytes = (16u << 20) - 1}));
  EXPECT_FALSE(SendPace::has_window({.inflight_bytes = 16u << 20}));
}

}  // namespace
}  // namespace sluice::client::send_pace_test
