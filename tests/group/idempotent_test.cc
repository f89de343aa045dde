// engine/group/producer_table: idempotent producers are remembered for a day, and a table knows if
// it may have forgotten one.
#include <gtest/gtest.h>

#include <array>
#include <cstring>

#include "engine/group/producer_table.h"
#include "engine/group/remembered.h"

namespace sluice::group {
namespace {

class IdempotentTest : public testing::Test {
 protected:
  using Answer = ProducerTable::Answer;
  static constexpr std::uint64_t kHourNs = 3600 * std::uint64_t{1'000'000'000};
  static constexpr std::uint32_t kProducersMax = 4, kLimit = 40;

  void add(BatchKind kind, std::uint64_t id, Sequence first) {
    table_.add({.producer = {ProducerId(id), ProducerEpoch(1)},
                .kind = kind,
                .first_sequence = first,
                .first_index = next_,
                .term = Term(1),
                .count = 1,
                .stamp_ns = now_ns_},
               next_.prev());
    next_ = next_.next();
  }
  /// Each producer from `id` to `last` begins an epoch, and appends one entry.
  void produce(std::uint64_t id, std::uint64_t last, Sequence first = kIdempotentSequence) {
    for (; id <= last; ++id) {
      add(BatchKind::kEpoch, id, first);
      add(BatchKind::kData, id, first);
    }
  }
  /// As a trim of the entries below `first` and a restart, without the entries after them.
  void restart(bool with_times = true, std::size_t bytes_max = 1u << 20, Index first = {}) {
    if (first == Index{}) first = next_;
    const DataEnd end{first.prev(), Term(1)};
    const auto bytes = with_times ? encode_remembered({}, table_, first, end, bytes_max)
                                  : table_.encode_below(first, end, bytes_max);
    EXPECT_LE(bytes.size(), bytes_max);
    table_ = table_.empty_copy();
    ASSERT_TRUE(decode_remembered(bytes, table_));
  }
  [[nodiscard]] Answer retry(std::uint64_t id, Sequence first = kIdempotentSequence) const {
    return table_.check({ProducerId(id), ProducerEpoch(1)}, first, 1).answer;
  }
  [[nodiscard]] bool may_have_forgotten(std::uint64_t hours_later = 0) const {
    return table_.may_have_forgotten(ProducerId(999'999), now_ns_ + hours_later * kHourNs);
  }

  ProducerTable table_{kProducersMax};
  Index next_{1};
  std::uint64_t now_ns_ = 500'000 * kHourNs;
};

TEST_F(IdempotentTest, TenTimesAsManyStayForADayAndThroughARestart) {
  produce(1, kLimit - 1);
  now_ns_ += 24 * kHourNs;
  restart();
  produce(kLimit, kLimit);
  for (std::uint64_t id = 1; id <= kLimit; ++id) EXPECT_EQ(retry(id), Answer::kKnown) << id;
  EXPECT_FALSE(may_have_forgotten());
}

TEST_F(IdempotentTest, OlderOnesGoExceptTheNewestAndMayResume) {
  produce(1, 20);
  now_ns_ += 20 * kHourNs;
  add(BatchKind::kData, 1, kIdempotentSequence + 1);
  now_ns_ += 6 * kHourNs;
  restart();
  produce(21, 21);
  EXPECT_EQ(table_.producer_count(), kProducersMax);
  EXPECT_EQ(retry(1), Answer::kKnown);
  EXPECT_EQ(retry(2), Answer::kUnknownProducer);
  EXPECT_EQ(retry(20), Answer::kKnown);
  EXPECT_FALSE(may_have_forgotten());
}

TEST_F(IdempotentTest, AfterAJumpInTimeTheDayBeginsAnew) {
  for (const bool restarts : {false, true}) {
    table_ = table_.empty_copy();
    produce(1, 20);
    std::uint64_t id = 20;
    for (const std::uint64_t hours : {90'000u, 0u, 12u, 12u, 2u}) {
      EXPECT_EQ(table_.producer_count(), id);
      if (restarts) restart();
      now_ns_ += hours * kHourNs;
      ++id;
      produce(id, id);
    }
    EXPECT_EQ(table_.producer_count(), kProducersMax);
  }
}

TEST_F(IdempotentTest, AboveTheLimitTheTableSaysForADayThatItHasForgotten) {
  produce(1, kLimit);
  now_ns_ += kIdempotentRetryNs;
  produce(kLimit + 1, kLimit + 1);
  EXPECT_EQ(table_.producer_count(), kLimit);
  EXPECT_EQ(retry(1), Answer::kUnknownProducer);
  for (int restarts = 0; restarts < 2; ++restarts, restart()) {
    EXPECT_TRUE(may_have_forgotten(23));
    EXPECT_FALSE(may_have_forgotten(24));
  }
}

TEST_F(IdempotentTest, NoProducerIsForgottenWhileItMayRetry) {
  produce(1, 1);
  now_ns_ += kIdempotentRetryNs - 1;
  std::uint64_t id = 2;
  for (; id < 1000 && table_.has_room_for_idempotent(now_ns_); ++id) produce(id, id);
  restart();
  EXPECT_EQ(table_.producer_count(), 10 * kLimit);
  EXPECT_EQ(retry(1), Answer::kKnown);
  EXPECT_FALSE(may_have_forgotten());
  EXPECT_TRUE(table_.has_room_for_idempotent(++now_ns_));

  produce(id, id + 5);  // a leader with a higher limit
  EXPECT_EQ(table_.producer_count(), 10 * kLimit);
  now_ns_ += kIdempotentRetryNs;
  produce(1000, 1000);
  EXPECT_EQ(table_.producer_count(), kLimit);
}

TEST_F(IdempotentTest, ProducersFromTheFutureKeepNobodyOut) {
  produce(1, 10 * kLimit);
  EXPECT_FALSE(table_.has_room_for_idempotent(now_ns_));
  EXPECT_TRUE(table_.has_room_for_idempotent(now_ns_ - kHourNs));
}

TEST_F(IdempotentTest, ASnapshotWithoutRoomForAllSaysThatItHasForgotten) {
  produce(101, 104, Sequence{});
  produce(1, 30);
  restart(/*with_times=*/true, kSnapshotBytesLeast);
  EXPECT_EQ(retry(1), Answer::kUnknownProducer);
  EXPECT_EQ(retry(30), Answer::kKnown);
  EXPECT_EQ(retry(101, Sequence{}), Answer::kKnown) << "they take no place from others";
  EXPECT_TRUE(may_have_forgotten(23));
  EXPECT_FALSE(may_have_forgotten(24));
}

TEST_F(IdempotentTest, AfterASnapshotWithoutTimesTheDayBeginsWithTheNextBatch) {
  produce(1, 20);
  restart(/*with_times=*/false);
  now_ns_ += 100 * kHourNs;
  EXPECT_TRUE(may_have_forgotten());
  produce(21, 21);
  EXPECT_EQ(retry(1), Answer::kKnown);
  EXPECT_TRUE(may_have_forgotten(23));
  EXPECT_FALSE(may_have_forgotten(24));
}

TEST_F(IdempotentTest, ASnapshotWithoutProducersMayHaveForgottenSome) {
  produce(1, 1, Sequence{});
  const Index first = next_;
  produce(2, 1 + kProducersMax, Sequence{});
  restart(/*with_times=*/true, 1u << 20, first);
  ASSERT_EQ(table_.producer_count(), 0u);
  EXPECT_TRUE(may_have_forgotten());
  restart();
  EXPECT_TRUE(may_have_forgotten());
}

TEST_F(IdempotentTest, ACountedLogWithoutIdempotentProducersStillKnowsThatItForgotNobody) {
  for (int restarts = 0; restarts < 2; ++restarts) {
    const auto bytes =
        encode_remembered({.without_data = 2}, table_, Index(9), {Index(7), Term(1)}, 4096);
    table_ = table_.empty_copy();
    ASSERT_TRUE(decode_remembered(bytes, table_));
    EXPECT_FALSE(may_have_forgotten());
  }
}

TEST_F(IdempotentTest, TheNoOpOfANewLeaderBeginsTheDayToo) {
  ASSERT_TRUE(table_.restore(table_.encode_below(next_, {}, 4096)));
  alignas(8) std::array<std::byte, 256> buffer{};
  BatchBuilder builder(buffer, {.kind = BatchKind::kNoop});
  ASSERT_TRUE(builder.append({}));
  const BatchView noop = builder.finish();
  seal_batch(buffer, {Term(2), next_, 0, now_ns_});
  table_.add(noop, Index{});
  EXPECT_TRUE(may_have_forgotten(23));
  EXPECT_FALSE(may_have_forgotten(24));
}

TEST_F(IdempotentTest, ABatchBelowTheFirstSequenceIsNoDuplicate) {
  produce(1, 1, kIdempotentSequence + 7);
  for (const bool with_times : {true, false}) {
    EXPECT_EQ(retry(1, kIdempotentSequence + 6), Answer::kGap);
    restart(with_times);
    EXPECT_EQ(retry(1, kIdempotentSequence + 6), Answer::kGap);
    EXPECT_EQ(retry(1, kIdempotentSequence + 7), Answer::kKnown);
  }
}

TEST_F(IdempotentTest, OtherProducersKeepTheirLimitAndTheirFormat) {
  produce(101, 101 + kProducersMax, Sequence{});
  EXPECT_EQ(retry(101, Sequence{}), Answer::kUnknownProducer);
  EXPECT_TRUE(may_have_forgotten()) << "it may be one of Kafka's, from before the upgrade";
  EXPECT_EQ(table_.encode_below(next_, {}, 4096), encode_remembered({}, table_, next_, {}, 4096));
  produce(1, kLimit);
  now_ns_ += kIdempotentRetryNs;
  produce(kLimit + 1, 2 * kLimit);
  EXPECT_EQ(retry(102, Sequence{}), Answer::kKnown);
  EXPECT_EQ(table_.producer_count(), kProducersMax + kLimit);
}

TEST_F(IdempotentTest, ASnapshotWithTimesHasVersion102) {
  produce(5, 5);
  const auto bytes = table_.encode_below(next_, {Index(2), Term(1)}, 4096, /*with_times=*/true);
  std::vector<std::uint64_t> words(bytes.size() / 8);
  std::memcpy(words.data(), bytes.data(), bytes.size());
  const std::uint64_t first = 0x49444D50'00000000, one_range_in_epoch_1 = 0x0002'0001'00000001;
  EXPECT_EQ(words, (std::vector<std::uint64_t>{0, 102, 2, 1, 0, 5, 1, first, 0,
                                               one_range_in_epoch_1, now_ns_, first, 2, 1, 1}));
  for (std::size_t size = 1; size < bytes.size(); ++size) {
    EXPECT_EQ(ProducerTable(1).restore(std::span(bytes).first(size)).has_value(), size == 40);
  }
}

TEST_F(IdempotentTest, TheDefaultLimitFitsIntoOneMessageAndComesInParts) {
  table_ = ProducerTable(1024);
  produce(1, 10'240);
  now_ns_ += kIdempotentRetryNs;
  produce(10'241, 10'241);
  const auto parts = table_.encode_parts_below(next_, {}, 64u << 10, 1'000'000, true);
  EXPECT_GT(parts.size(), 10u);
  table_ = table_.empty_copy();
  for (const auto& part : parts) ASSERT_TRUE(table_.restore(part));
  EXPECT_EQ(table_.producer_count(), 10'240u);
  EXPECT_TRUE(may_have_forgotten(23));
  EXPECT_FALSE(may_have_forgotten(24));
}

}  // namespace
}  // namespace sluice::group
