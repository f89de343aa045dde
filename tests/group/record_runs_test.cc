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

/// Entry 3 has no writer. Writers open at 5 and 7, and the first one appends entry 6.
class PlainEntriesTest : public testing::Test {
 protected:
  void add(std::uint16_t epoch, std::uint64_t index, BatchKind kind) {
    table_.add({.producer = {kWriterProducer, ProducerEpoch(epoch)},
                .kind = kind,
                .fence = kind == BatchKind::kEpoch,
                .first_sequence = writer_token(std::uint64_t{epoch} << 40),
                .first_index = Index(index),
                .term = Term(1),
                .count = 1},
               Index(index - 1));
  }
  void add_writers() {
    add(1, 5, BatchKind::kEpoch);
    add(1, 6, BatchKind::kData);
    add(2, 7, BatchKind::kEpoch);
  }
  [[nodiscard]] std::vector<std::byte> start_after(std::uint64_t data) const {
    return encode_remembered({}, table_, Index(data + 2), {Index(data), Term(1)}, 4096);
  }
  [[nodiscard]] LastMissing last_at(std::uint64_t data) const {
    return last_missing_in(start_after(data), Index(data + 1), Term(1));
  }
  void restore(const std::vector<std::byte>& snapshot) {
    table_ = table_.empty_copy();
    ASSERT_TRUE(table_.restore(snapshot));
  }

  ProducerTable table_{64};
};

TEST_F(PlainEntriesTest, AStartSaysThatItLiesBeforeTheFirstWriter) {
  add_writers();
  EXPECT_TRUE(last_at(3).is_plain);
  restore(table_.encode_below(Index(8), {}, 4096));
  EXPECT_TRUE(last_at(3).is_plain) << "after a checkpoint";
  EXPECT_FALSE(last_at(6).is_plain);
  restore(start_after(3));
  EXPECT_TRUE(last_at(3).is_plain) << "after a start";
  EXPECT_EQ(last_at(3).index, Index(3));
  EXPECT_EQ(last_at(3).sequence, Sequence{});
}

TEST_F(PlainEntriesTest, EntriesThatTheTableHasNotSeenCanBeRecords) {
  EXPECT_FALSE(last_at(3).is_plain);
  add(2, 7, BatchKind::kEpoch);
  EXPECT_FALSE(last_at(3).is_plain) << "before the second writer";
  table_ = table_.empty_copy();
  add(1, 5, BatchKind::kEpoch);
  table_.truncate_from(Index(3));
  EXPECT_FALSE(last_at(3).is_plain) << "after a truncation";
  restore(start_after(1));
  EXPECT_FALSE(last_at(3).is_plain) << "behind an earlier start";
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
