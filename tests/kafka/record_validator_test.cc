#include "tools/listeners/kafka/protocol/record_validator.h"

#include <gtest/gtest.h>

#include <random>

#include "bench/kafka_batches.h"
#include "tests/kafka/sample_batches.h"
#include "tools/listeners/kafka/protocol/linked_blocks.h"
#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {
namespace {

using bench::compressed;
using bench::kafka_record;
using bench::KafkaBatch;
using bench::sized;
using bench::varint;

constexpr std::array kCodecs{Compression::kGzip, Compression::kSnappy, Compression::kLz4,
                             Compression::kZstd};

class KafkaValidation : public testing::Test {
 protected:
  Validation of(const RecordBatch& batch, const RecordRules& rules = {},
                std::size_t bytes_max = Decompressor::kPlainBytesMax) {
    if (batch.compression() == Compression::kNone) return validate_records(batch, rules);
    PlainStream stream(batch, decompressor_, bytes_max, [] { return true; });
    const Validation streamed = validate_stream(batch, rules, stream).value();
    const Validation result =
        validate_records(batch, rules, decompressor_, bytes_max, [] { return true; }).value();
    EXPECT_EQ(streamed.refusal.code, result.refusal.code);
    EXPECT_EQ(streamed.errors.size(), result.errors.size());
    EXPECT_EQ(streamed.max_time_ms, result.max_time_ms);
    return result;
  }
  /// All compressions must agree.
  Validation of(std::uint32_t records, const std::string& plain, const RecordRules& rules = {}) {
    const Validation result = of(KafkaBatch(Compression::kNone, records, plain).view(), rules);
    for (const Compression codec : kCodecs) {
      const Validation other =
          of(KafkaBatch(codec, records, compressed(codec, plain)).view(), rules);
      EXPECT_EQ(other.refusal.code, result.refusal.code);
      EXPECT_EQ(other.errors.size(), result.errors.size());
      EXPECT_EQ(other.max_time_ms, result.max_time_ms);
    }
    return result;
  }
  ErrorCode code_of(Compression codec, std::string_view body, std::uint32_t records = 1) {
    return of(KafkaBatch(codec, records, body).view()).refusal.code;
  }
  static std::vector<std::uint32_t> positions(const Validation& result) {
    std::vector<std::uint32_t> found;
    for (const RecordError& error : result.errors) found.push_back(error.position);
    return found;
  }

  Decompressor decompressor_;
};

TEST_F(KafkaValidation, TheBatchesOfAClientPassAndEachCutIsRefused) {
  for (const std::string_view whole : test::kSampleBatches) {
    const RecordBatch good = *check_batch(slice_of(whole));
    for (std::size_t size = RecordBatch::kHeaderBytes; size < whole.size(); ++size) {
      RecordBatch cut = good;
      cut.bytes = good.bytes.first(size);
      EXPECT_EQ(of(cut).refusal.code, ErrorCode::kInvalidRecord) << size;
      EXPECT_EQ(of(good).refusal.code, ErrorCode::kNone) << "after a cut at " << size;
    }
    EXPECT_EQ(of(good).max_time_ms, 1000);
  }
}

TEST_F(KafkaValidation, MalformedRecordsAreRefused) {
  const std::string front(3, '\0'), null = varint(-1), good = kafka_record(0, "v");
  const std::string body = front + null + null;  // up to the number of headers
  std::string headers;
  for (std::int64_t i = 0; i < RecordReader::kHeadersMax; ++i) headers += sized("") + null;
  for (const std::string& fields : {body + varint(0), body + varint(1) + sized("k") + null,
                                    body + varint(RecordReader::kHeadersMax) + headers}) {
    EXPECT_EQ(of(1, sized(fields)).refusal.code, ErrorCode::kNone);
  }
  const std::vector<std::pair<const char*, std::string>> cases{
      {"no record", ""},
      {"a record too many", good + kafka_record(1, "v")},
      {"a byte after the last record", good + '\0'},
      {"an empty record", varint(0)},
      {"a negative length", varint(-1) + good.substr(1)},
      {"a length beyond the batch", varint(std::ssize(good)) + good.substr(1)},
      {"a byte after the fields", sized(body + varint(0) + 'x')},
      {"no number of headers", sized(body)},
      {"a key of -2 bytes", sized(front + varint(-2) + null + varint(0))},
      {"a value beyond the record", sized(front + null + varint(3) + 'v' + varint(0))},
      {"-1 headers", sized(body + null)},
      {"a missing header", sized(body + varint(1))},
      {"a header without a key", sized(body + varint(1) + null + null)},
      {"a header too many",
       sized(body + varint(RecordReader::kHeadersMax + 1) + headers + sized("") + null)},
      {"a varint of 6 bytes", sized(body + std::string(5, '\x80') + '\0')},
      {"a varlong of 11 bytes",
       sized('\0' + std::string(10, '\x80') + '\0' + varint(0) + null + null + varint(0))}};
  for (const auto& [what, plain] : cases)
    EXPECT_EQ(of(1, plain).refusal.code, ErrorCode::kInvalidRecord) << what;
  EXPECT_EQ(of(2, good).refusal.code, ErrorCode::kInvalidRecord);
}

TEST_F(KafkaValidation, RecordsWithAWrongOffsetOrWithoutANeededKeyAreNamed) {
  const Validation gap = of(3, kafka_record(0, "") + kafka_record(2, "") + kafka_record(2, ""));
  EXPECT_EQ(gap.refusal.code, ErrorCode::kInvalidRecord);
  ASSERT_EQ(positions(gap), std::vector{1u});
  EXPECT_EQ(gap.errors[0].text({}), "the offset delta is 2, and must be 1");

  const std::string some = kafka_record(0, "") + kafka_record(1, "", 0, "k") + kafka_record(2, "");
  EXPECT_EQ(of(3, some).refusal.code, ErrorCode::kNone);
  const Validation keyless = of(3, some, {.needs_keys = true});
  EXPECT_EQ(keyless.refusal.code, ErrorCode::kInvalidRecord);
  EXPECT_EQ(positions(keyless), (std::vector{0u, 2u}));

  std::string many;
  for (int i = 0; i < 2000; ++i) many += kafka_record(i, "");
  EXPECT_EQ(of(2000, many, {.needs_keys = true}).errors.size(), Validation::kErrorsMax);
}

TEST_F(KafkaValidation, TimesComeFromTheRecordsAndObeyTheLimits) {
  std::string plain;
  int count = 0;
  for (const std::int64_t time_ms : {899, 900, 1101, -1, 1100})
    plain += kafka_record(count++, "", time_ms - KafkaBatch::kBaseTimeMs);
  EXPECT_EQ(of(5, plain).max_time_ms, 1101);

  RecordRules rules{.time_ms_min = 900, .time_ms_max = 1100};
  const Validation outside = of(5, plain, rules);
  EXPECT_EQ(outside.refusal.code, ErrorCode::kInvalidTimestamp);
  ASSERT_EQ(positions(outside), (std::vector{0u, 2u}));
  EXPECT_EQ(outside.errors[1].text(rules),
            "the time 1101 is after 1100, the limit of message.timestamp.after.max.ms");

  rules.log_append_time = true;
  EXPECT_EQ(of(5, plain, rules).refusal.code, ErrorCode::kNone);
  const KafkaBatch owner(Compression::kNone, 5, plain);
  RecordBatch stamped = owner.view();
  stamped.attributes |= RecordBatch::kLogAppendTime;
  EXPECT_EQ(of(stamped, rules).refusal.code, ErrorCode::kInvalidTimestamp);
}

TEST_F(KafkaValidation, DecompressionEndsAtItsLimitAndWhenItIsInterrupted) {
  std::mt19937 random(1);
  std::string value(700'000, 'v');  // several steps of input, then several of output
  for (std::size_t i = 0; i < 100'000; ++i) value[i] = static_cast<char>(random());
  const std::string plain = kafka_record(0, value);
  for (const Compression codec : kCodecs) {
    const KafkaBatch owner(codec, 1, compressed(codec, plain));
    const RecordBatch batch = owner.view();
    for (const std::size_t limit : {std::size_t{0}, std::size_t{300'000}, plain.size() - 1}) {
      EXPECT_EQ(of(batch, {}, limit).refusal.code, ErrorCode::kMessageTooLarge);
      EXPECT_LE(decompressor_.plain().size(), limit + 1);
    }
    int steps = codec == Compression::kSnappy ? 0 : 3;
    EXPECT_FALSE(
        validate_records(batch, {}, decompressor_, plain.size(), [&] { return steps-- > 0; }));
    EXPECT_EQ(of(batch, {}, plain.size()).refusal.code, ErrorCode::kNone);
    EXPECT_EQ(decompressor_.plain(), plain);
  }
}

TEST_F(KafkaValidation, InputThatGivesNoOutputIsInterruptedToo) {
  std::string frames;
  while (frames.size() < 1'000'000) frames += compressed(Compression::kZstd, "");
  std::string blocks = compressed(Compression::kGzip, "").substr(0, 10);
  while (blocks.size() < 1'000'000) blocks.append("\0\0\0\xff\xff", 5);
  for (const KafkaBatch& owner :
       {KafkaBatch(Compression::kZstd, 1, frames), KafkaBatch(Compression::kGzip, 1, blocks)}) {
    int steps = 10;
    EXPECT_FALSE(
        validate_records(owner.view(), {}, decompressor_, 1000, [&] { return steps-- > 0; }));
  }
}

TEST_F(KafkaValidation, AStreamKeepsNoRecordAndItsReaderOnlyOne) {
  std::string plain;
  for (int i = 0; i < 3000; ++i)
    plain += kafka_record(i, std::string(static_cast<std::size_t>(i == 7 ? 3'000'000 : i), 'v'), i);
  for (const Compression codec : {Compression::kGzip, Compression::kLz4, Compression::kZstd}) {
    const KafkaBatch owner(codec, 3000, compressed(codec, plain));
    EXPECT_EQ(of(owner.view()).max_time_ms, KafkaBatch::kBaseTimeMs + 2999);
    PlainStream stream(owner.view(), decompressor_, plain.size(), [&] {
      EXPECT_LT(decompressor_.plain().size(), 10u);
      return true;
    });
    EXPECT_EQ(validate_stream(owner.view(), {}, stream).value().refusal.code, ErrorCode::kNone);

    RecordReader reader(owner.view());
    reader.stream_with(decompressor_);
    std::string read;
    while (const std::optional<Record> record = reader.next()) read += record->bytes;
    EXPECT_TRUE(!reader.malformed() && read == plain);
    EXPECT_LT(decompressor_.plain().size(), 300'000u);
  }
}

TEST_F(KafkaValidation, LinkedBlocksBecomeIndependentOnesOfTheSameSize) {
  std::mt19937 random(1);
  std::string value;
  while (value.size() < 300'000) value += "event " + std::to_string(random() % 500) + ' ';
  const std::string plain = kafka_record(0, value);
  for (const int level : {0, 9}) {
    LZ4F_preferences_t preferences{};
    preferences.compressionLevel = level;
    std::string linked(::LZ4F_compressFrameBound(plain.size(), &preferences), '\0');
    linked.resize(::LZ4F_compressFrame(linked.data(), linked.size(), plain.data(), plain.size(),
                                       &preferences));
    const KafkaBatch owner(Compression::kLz4, 1, linked);
    EXPECT_TRUE(of(owner.view(), {.is_old_format = true}).has_linked_blocks);
    EXPECT_FALSE(
        with_independent_blocks(owner.view(), decompressor_, plain.size(), [] { return false; }));
    const std::string bytes =
        with_independent_blocks(owner.view(), decompressor_, plain.size(), [] {
          return true;
        }).value();
    const RecordBatch converted = check_batch(slice_of(bytes)).value();
    EXPECT_EQ(of(converted).refusal.code, ErrorCode::kNone);
    EXPECT_TRUE(decompressor_.plain() == plain);
    EXPECT_LE(converted.body().size(), linked.size() + linked.size() / 64);
  }
}

TEST_F(KafkaValidation, StreamsThatSomeConsumersCannotReadAreRefusedButStoredOnesAreRead) {
  const std::string plain = kafka_record(0, std::string(200'000, 'v'));
  std::string linked(::LZ4F_compressFrameBound(plain.size(), nullptr), '\0');
  linked.resize(
      ::LZ4F_compressFrame(linked.data(), linked.size(), plain.data(), plain.size(), nullptr));
  const std::string gzip = compressed(Compression::kGzip, plain);
  for (const KafkaBatch& owner :
       {KafkaBatch(Compression::kLz4, 1, linked), KafkaBatch(Compression::kGzip, 1, gzip + gzip),
        KafkaBatch(Compression::kLz4, 1, compressed(Compression::kLz4, plain) + 'x')}) {
    EXPECT_EQ(of(owner.view()).refusal.code, ErrorCode::kInvalidRecord);
    EXPECT_TRUE(RecordReader(owner.view()).next());
  }
  const std::string frames = compressed(Compression::kZstd, plain.substr(0, 9)) +
                             compressed(Compression::kZstd, plain.substr(9));
  EXPECT_EQ(code_of(Compression::kZstd, frames), ErrorCode::kNone);
  EXPECT_EQ(code_of(Compression::kZstd, frames + 'x'), ErrorCode::kInvalidRecord);
  EXPECT_EQ(code_of(Compression::kSnappy, "\xff\xff\xff\x1f"), ErrorCode::kInvalidRecord);

  const std::string block = compressed(Compression::kSnappy, kafka_record(0, "v"));
  for (const char version : {'\0', '\1'}) {
    const std::string of_java = std::string("\x82SNAPPY\0\0\0\0", 11) + version +
                                std::string("\0\0\0\1\0\0\0", 7) + static_cast<char>(block.size()) +
                                block;
    EXPECT_EQ(code_of(Compression::kSnappy, of_java),
              version == 0 ? ErrorCode::kInvalidRecord : ErrorCode::kNone);
  }
}

}  // namespace
}  // namespace sluice::kafka
