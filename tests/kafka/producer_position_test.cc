#include "tools/listeners/kafka/data/producer_position.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "wire/idempotent.h"

namespace sluice::kafka {
namespace {

using client::Status;
constexpr ProducerEpoch kLogEpoch{3}, kLaterEpoch{9};
constexpr Sequence kZero = kIdempotentSequence;

/// The log has `used` records of the producer, and the last one is from the log's own epoch.
ProducerPosition exact_position(std::uint32_t used) {
  ProducerPosition position;
  position.on_log_epoch(kLogEpoch, kZero);
  position.on_append();
  position.on_outcome(kLogEpoch, kZero + used, Status::kOk);
  return position;
}

ProducerPosition at_new_leader(Sequence next) {
  ProducerPosition position;
  position.on_question();
  position.on_answer(kLogEpoch, next);
  return position;
}

TEST(ProducerPosition, AnEpochContinuesAfterTheLastRecord) {
  ProducerPosition position = exact_position(7);
  EXPECT_EQ(position.sequence_of(0), kZero);
  ASSERT_TRUE(position.is_exact());
  position.continue_log_epoch();
  EXPECT_EQ(position.sequence_of(0), kZero + 7);
  position.on_append();
  position.on_outcome(kLogEpoch, kZero + 9, Status::kOk);
  EXPECT_EQ(position.sequence_of(0), kZero + 7);
  EXPECT_EQ(position.sequence_of(2), kZero + 9);
  EXPECT_EQ(position.sequence_of(INT32_MAX), std::nullopt);
  EXPECT_EQ(position.last_sequence(), 1);
  EXPECT_EQ(position.log_epoch(), kLogEpoch);

  position.on_append();
  position.on_log_epoch(kLaterEpoch, kZero);
  position.on_outcome(kLogEpoch, kZero + 12, Status::kOk);
  EXPECT_EQ(position.sequence_of(0), kZero);
  position.continue_log_epoch();
  EXPECT_EQ(position.sequence_of(0), kZero);
}

TEST(ProducerPosition, ANewLeaderGivesARetryItsFirstSequence) {
  for (const Sequence start : {kZero + 7, kZero + INT32_MAX, kZero + (std::uint64_t{5} << 31)}) {
    ProducerPosition position = at_new_leader(start + 5);
    EXPECT_FALSE(position.is_exact());
    position.on_last_batch(kLaterEpoch, 2, 3, start + 5);
    EXPECT_TRUE(position.is_exact());
    EXPECT_EQ(position.sequence_of(0), start);
    EXPECT_EQ(position.sequence_of(2), start + 2);
    EXPECT_EQ(position.last_sequence(), 4);
  }
}

TEST(ProducerPosition, TheLogsOwnEpochKeepsItsSequencesWhenTheyWrap) {
  const Sequence wrap = kZero + (std::uint64_t{1} << 31);
  ProducerPosition position = at_new_leader(wrap + 1);
  position.on_last_batch(kLogEpoch, 0, 1, wrap + 1);
  EXPECT_EQ(position.sequence_of(INT32_MAX), wrap - 1);
}

TEST(ProducerPosition, NoEpochBeginsWhileABatchIsInDoubt) {
  ProducerPosition position = exact_position(7);
  position.on_append();
  EXPECT_FALSE(position.is_exact());
  position.on_outcome(kLogEpoch, kZero + 8, Status::kRefused);
  EXPECT_TRUE(position.is_exact());
  EXPECT_EQ(position.last_sequence(), 6);
  position.on_append();
  position.on_outcome(kLogEpoch, kZero + 8, Status::kUnknown);
  EXPECT_FALSE(position.is_exact());
}

TEST(ProducerPosition, AnAnswerThatABatchMayHavePassedIsNotExact) {
  ProducerPosition position = exact_position(7);
  position.on_append();
  position.on_question();
  position.on_outcome(kLogEpoch, kZero + 8, Status::kOk);
  position.on_answer(kLogEpoch, kZero + 7);
  position.on_last_batch(kLogEpoch, 0, 7, kZero + 7);
  EXPECT_FALSE(position.is_exact());
  position.on_question();
  position.on_answer(kLogEpoch, kZero + 8);
  position.on_last_batch(kLogEpoch, 7, 1, kZero + 8);
  EXPECT_TRUE(position.is_exact());
}

TEST(ProducerPosition, AnOutcomeDuringTheReadDoesNotMoveTheStart) {
  ProducerPosition position = exact_position(7);
  position.on_append();
  position.on_question();
  position.on_answer(kLogEpoch, kZero + 7);
  position.on_outcome(kLogEpoch, kZero + 8, Status::kOk);
  position.on_last_batch(kLaterEpoch, 0, 2, kZero + 7);
  EXPECT_EQ(position.sequence_of(0), kZero + 5);
}

TEST(ProducerPosition, ATrimmedBatchMayBelongToATransactionThatBeganBeforeTheTrim) {
  ProducerPosition position = at_new_leader(kZero + 7);
  position.on_last_batch_unread(100);
  EXPECT_TRUE(position.is_exact());
  EXPECT_TRUE(position.has_unread_from(99));
  EXPECT_FALSE(position.has_unread_from(100));
  position.continue_log_epoch();
  EXPECT_FALSE(position.has_unread_from(0));
}

}  // namespace
}  // namespace sluice::kafka
