#include "tools/listeners/kafka/protocol/record_batch.h"

#include <gtest/gtest.h>

#include "tests/kafka/sample_batches.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/data/time_spans.h"
#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {
namespace {

TEST(KafkaBatch, TheRecordsOfEachCompressionAreRead) {
  for (std::size_t kind = 0; kind < test::kSampleBatches.size(); ++kind) {
    SCOPED_TRACE(kind);
    const auto batch = check_batch(slice_of(test::kSampleBatches[kind]));
    ASSERT_TRUE(batch) << batch.error().why;
    EXPECT_EQ(batch->compression(), Compression(kind));
    EXPECT_EQ(batch->producer_id, 7);
    EXPECT_EQ(batch->producer_epoch, 1);
    EXPECT_EQ(batch->base_sequence, 5);
    RecordReader reader(*batch);
    const std::optional<Record> first = reader.next(), second = reader.next();
    ASSERT_TRUE(first && second);
    EXPECT_EQ(first->key, "k");
    EXPECT_EQ(first->value, std::string(100, 'v'));
    ASSERT_EQ(first->headers.size(), 2u);
    EXPECT_EQ(first->headers[0].value, "1");
    EXPECT_EQ(first->headers[1].key, "b");
    EXPECT_FALSE(first->headers[1].value);
    EXPECT_EQ(second->time_ms, 900);
    EXPECT_FALSE(second->key || second->value);
    EXPECT_FALSE(reader.next());
    EXPECT_FALSE(reader.malformed());
  }
}

TEST(KafkaBatch, EachChangeIsRefusedExceptInTheFieldsThatTheBrokerSets) {
  const std::string good(test::kSampleBatches[0]);
  for (std::size_t at = 0; at < good.size(); ++at) {
    std::string changed = good;
    changed[at] ^= 1;
    EXPECT_EQ(check_batch(slice_of(changed)).has_value(), at < 8 || (at >= 12 && at < 16)) << at;
    EXPECT_FALSE(check_batch(slice_of(good).first(at))) << at;
  }
  EXPECT_EQ(check_batch(slice_of(good + good)).error().code, ErrorCode::kInvalidRecord);
}

TEST(KafkaBatch, RecordsThatAreCutAreMalformed) {
  for (const std::string_view whole : test::kSampleBatches) {
    RecordBatch batch = *check_batch(slice_of(whole));
    for (std::size_t size = RecordBatch::kHeaderBytes; size < whole.size(); ++size) {
      batch.bytes = slice_of(whole).first(size);
      RecordReader reader(batch);
      while (reader.next()) continue;
      EXPECT_TRUE(reader.malformed()) << static_cast<int>(batch.compression()) << " " << size;
    }
  }
}

TEST(KafkaBatch, AnAtomicBatchOfANativeClientIsNoRecordBatch) {
  EXPECT_TRUE(stored_batch(slice_of(test::kSampleBatches[0]), 2));
  EXPECT_FALSE(stored_batch(slice_of(test::kSampleBatches[0]), 3));
  EXPECT_FALSE(stored_batch(slice_of(test::kSampleBatches[0]), 0));
  EXPECT_FALSE(stored_batch(slice_of(std::string(100, '\2')), 2));
}

TEST(KafkaBatch, ABuiltBatchPassesTheCheck) {
  BatchBuilder builder;
  builder.add(40, 2000, slice_of(std::string(300, 'a')));
  builder.add(41, 1999, {});
  const std::string bytes = builder.finish();
  EXPECT_TRUE(builder.empty());
  EXPECT_EQ(bytes[7], 40);
  const auto batch = check_batch(slice_of(bytes));
  ASSERT_TRUE(batch);
  EXPECT_EQ(batch->max_time_ms, 2000);
  RecordReader reader(*batch);
  EXPECT_EQ(reader.next().value().value, std::string(300, 'a'));
  const Record second = reader.next().value();
  EXPECT_EQ(second.value, "");
  EXPECT_EQ(second.time_ms, 1999);
}

TEST(KafkaSequence, ItGetsTheUpperBitsOfTheNearestOne) {
  constexpr std::uint64_t kWrap = 1ull << 31;
  EXPECT_EQ(widen(5, Sequence(5)), Sequence(5));
  EXPECT_EQ(widen(2, Sequence(5)), Sequence(2));
  EXPECT_EQ(widen(3, Sequence(kWrap - 2)), Sequence(kWrap + 3));
  EXPECT_EQ(widen(kWrap - 2, Sequence(3 * kWrap + 5)), Sequence(3 * kWrap - 2));
  EXPECT_EQ(widen(kWrap - 2, Sequence(5)), std::nullopt);
}

TEST(KafkaTimeSpans, ASearchSkipsOnlyWhatWasReadAndIsOlder) {
  constexpr std::size_t kFull = TimeSpans::kSpanBytes;
  TimeSpans spans;
  spans.add({Index(2), Index(10), 100, kFull});
  spans.add({Index(10), Index(15), 500, 1});
  spans.add({Index(12), Index(20), 200, kFull});  // joins the small one
  spans.add({Index(20), Index(30), 300, kFull});
  spans.add({Index(40), Index(50), 300, kFull});
  EXPECT_EQ(spans.skip(Index(2), 100), Index(2));
  EXPECT_EQ(spans.skip(Index(4), 400), Index(10));
  EXPECT_EQ(spans.skip(Index(20), 400), Index(30));
  EXPECT_EQ(spans.skip(Index(2), 501), Index(30));
  spans.forget_below(Index(12));
  EXPECT_EQ(spans.skip(Index(2), 501), Index(2));
  EXPECT_EQ(spans.skip(Index(12), 501), Index(30));
}

}  // namespace
}  // namespace sluice::kafka
