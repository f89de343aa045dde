// The reserved producers in the table: the writer of a log, and its options.
#include "wire/writers.h"

#include <gtest/gtest.h>

#include <utility>

#include "engine/group/producer_table.h"

namespace sluice::group::writers_test {
namespace {

using Answer = ProducerTable::Answer;

class ReservedProducers : public testing::Test {
 protected:
  void begin(ProducerId id, ProducerEpoch epoch, Sequence first) {
    last_ = last_.next();
    table_.add({.producer = {id, epoch},
                .kind = BatchKind::kEpoch,
                .fence = true,
                .first_sequence = first,
                .first_index = last_,
                .term = Term(1),
                .count = 1},
               last_.prev());
  }
  Answer opening(std::uint16_t epoch) const {
    return table_.check_epoch({kWriterProducer, ProducerEpoch(epoch)}, true).answer;
  }
  Answer record(ProducerEpoch epoch, Sequence sequence) const {
    return table_.check({kWriterProducer, epoch}, sequence, 1).answer;
  }
  void trim_all() {
    const auto snapshot = table_.encode_below(last_.next(), {}, 1 << 16);
    table_ = table_.empty_copy();
    ASSERT_TRUE(table_.restore(snapshot));
  }
  static Sequence token(std::uint64_t number) { return writer_token(number << 40); }

  ProducerTable table_{8};
  Index last_;
};

TEST_F(ReservedProducers, AnyNumberOfWritersOpen) {
  ProducerEpoch epoch;
  for (std::uint64_t i = 0; i < 140'000; ++i) {
    const ProducerEpoch before = std::exchange(epoch, successor_of(epoch));
    ASSERT_EQ(opening(epoch.value()), Answer::kNew) << i;
    begin(kWriterProducer, epoch, token(i));
    ASSERT_EQ(record(epoch, token(i)), Answer::kNew) << i;
    if (i > 0) {
      ASSERT_EQ(record(before, token(i - 1)), Answer::kFenced) << i;
    }
    if (i >= kEpochsInCycle) {
      ASSERT_EQ(record(epoch, token(i - kEpochsInCycle)), Answer::kFenced) << i;
    }
  }
  EXPECT_EQ(table_.producer_count(), 1u);
}

TEST_F(ReservedProducers, ADelayedOpeningFencesNoSuccessor) {
  begin(kWriterProducer, ProducerEpoch(40'000), token(1));
  for (const std::uint16_t late : {std::uint16_t{1}, std::uint16_t{39'999}, std::uint16_t{40'000}})
    EXPECT_EQ(opening(late), Answer::kFenced) << late;
  begin(kWriterProducer, ProducerEpoch(1), token(2));
  EXPECT_EQ(opening(65'534), Answer::kFenced) << "from before the epochs wrapped around";
  EXPECT_EQ(opening(2), Answer::kNew);
}

TEST_F(ReservedProducers, ATruncatedOpeningGivesTheLogBack) {
  begin(kWriterProducer, ProducerEpoch(1), token(1));
  begin(kWriterProducer, ProducerEpoch(2), token(2));
  table_.truncate_from(last_);
  EXPECT_EQ(record(ProducerEpoch(1), token(1)), Answer::kNew);
  EXPECT_EQ(record(ProducerEpoch(2), token(2)), Answer::kFenced);
}

TEST_F(ReservedProducers, AClosedLogTakesNoRecord) {
  begin(kWriterProducer, ProducerEpoch(7), token(1));
  EXPECT_EQ(table_.open_writer(), ProducerEpoch(7));
  begin(kWriterProducer, ProducerEpoch(8), kNoWriter);
  trim_all();
  EXPECT_EQ(table_.open_writer(), std::nullopt);
  for (const Sequence sequence : {kNoWriter, token(1)})
    EXPECT_EQ(record(ProducerEpoch(8), sequence), Answer::kFenced);
}

TEST_F(ReservedProducers, OptionsFollowTheLogAndOutliveOtherProducers) {
  const GroupOptions options{.writer_only = true, .consumer_bytes_max = 5u << 20};
  EXPECT_EQ(table_.options(), GroupOptions{});
  begin(kOptionsProducer, ProducerEpoch(1), sequence_of(options));
  for (std::uint64_t id = 1; id < 100; ++id) {
    last_ = last_.next();
    table_.add({.producer = {ProducerId(id)},
                .first_sequence = Sequence(1),
                .first_index = last_,
                .term = Term(1),
                .count = 1},
               last_);
  }
  trim_all();
  EXPECT_EQ(table_.options(), options);
  begin(kOptionsProducer, ProducerEpoch(2), sequence_of({}));
  EXPECT_EQ(table_.options(), GroupOptions{});
  table_.truncate_from(last_);
  EXPECT_EQ(table_.options(), options);
}

}  // namespace
}  // namespace sluice::group::writers_test
