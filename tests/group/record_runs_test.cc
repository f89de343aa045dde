// The start of a log names its last missing record or gap, wherever a trim ends.
#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <vector>

#include "engine/group/producer_table.h"
#include "engine/group/remembered.h"
#include "wire/gaps.h"
#include "wire/log_start.h"

namespace sluice::group::record_runs_test {
namespace {

/// A log of batches with one entry each.
class RecordRunsTest : public testing::Test {
 protected:
  void add_random_batch() {
    const Index index(log_.size());
    ProducerTable::Facts facts{.first_index = index, .term = Term(1), .count = 1};
    Place place = log_.back();
    const auto choice = random_() % 10;
    if (choice == 0 || epoch_ == kNoEpoch) {
      facts.producer = {kWriterProducer, epoch_ = successor_of(epoch_)};
      facts.kind = BatchKind::kEpoch;
      facts.fence = true;
      facts.first_sequence = next_ = writer_token(random_());
    } else if (choice == 1) {
      facts.producer = {kGapProducer};
      facts.kind = BatchKind::kNoop;
      facts.first_sequence = place.last = writer_token(random_());
    } else if (choice == 2) {
      table_.add_lost(index);
      place.last = kUnknownRecord;
    } else if (choice > 4) {
      facts.producer = {kWriterProducer, epoch_};
      facts.first_sequence = place.last = next_;
      next_ = next_.next();
      place.data = {index, Term(1)};
    }
    if (facts.producer.id != kNoProducer) table_.add(facts, index.prev());
    log_.push_back(place);
  }

  [[nodiscard]] std::vector<std::byte> start_at(Index first) const {
    return encode_remembered({}, table_, first, log_.at(first.value() - 1).data, 1u << 16);
  }
  void expect_last_record(const std::vector<std::byte>& start, Index first) const {
    EXPECT_EQ(last_missing_in(start, first.prev(), Term(1)).sequence,
              log_.at(first.value() - 1).last)
        << "before index " << first;
  }

  struct Place {
    Sequence last{};
    DataEnd data{};
  };
  std::vector<Place> log_{Place{}};  // by index
  ProducerTable table_{64};
  std::mt19937_64 random_{1};
  ProducerEpoch epoch_;
  Sequence next_;
};

TEST_F(RecordRunsTest, EachStartNamesItsLastRecordAlsoAfterTrimsAndRestarts) {
  for (int i = 0; i < 1000; ++i) add_random_batch();
  const Index end(log_.size());
  for (Index first(2); first <= end; first = first.next()) {
    const auto start = start_at(first);
    expect_last_record(start, first);
    if (random_() % 4 == 0) table_.trim_to(first);
    if (random_() % 50 != 0) continue;
    const auto checkpoint = table_.encode_below(end, {}, 1u << 20);
    table_ = table_.empty_copy();
    ASSERT_TRUE(decode_remembered(start, table_));
    expect_last_record(start_at(first), first);
    table_ = table_.empty_copy();
    ASSERT_TRUE(table_.restore(checkpoint));
    EXPECT_LE(table_.producer_count(), 2u) << "runs are no producers";
  }
}

TEST_F(RecordRunsTest, ATruncationTakesItsRecordsBack) {
  const auto add = [&](std::uint64_t token, std::uint64_t index, std::uint32_t count) {
    table_.add({.producer = {kWriterProducer, ProducerEpoch(static_cast<std::uint16_t>(token))},
                .first_sequence = writer_token(token << 40),
                .first_index = Index(index),
                .term = Term(token),
                .count = count},
               Index(index - 1));
  };
  add(1, 1, 9);
  table_.truncate_from(Index(4));
  add(2, 4, 2);
  add(3, 6, 1);
  add(4, 7, 1);
  const auto start = encode_remembered({}, table_, Index(6), {Index(5), Term(2)}, 1u << 16);
  EXPECT_EQ(last_missing_in(start, Index(5), Term(2)).sequence, writer_token(2ull << 40).next());
}

}  // namespace
}  // namespace sluice::group::record_runs_test
