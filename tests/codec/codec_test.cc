// engine/codec and wire/compressed_batch: a batch comes back with the same bytes, or not at all.
#include "engine/codec/codec.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "engine/codec/compressor.h"
#include "engine/codec/decompressor.h"
#include "tests/codec/samples.h"
#include "tests/wire/bytes.h"

namespace sluice::test {
namespace {

using Texts = std::vector<std::string>;
constexpr std::size_t kEntriesBytesAt = kBatchHeaderBytes + 8, kStreamBytesAt = kEntriesBytesAt + 4;
constexpr std::size_t kFlagsAt = 6, kEntryCountAt = 84;
const BatchBuilder::Options kDemo{.cluster = cluster_id_of("demo"),
                                  .group = GroupId(3),
                                  .producer = ProducerId(7),
                                  .first_sequence = Sequence(1)};

Bytes batch_of(const Texts& entries, const BatchBuilder::Options& options = kDemo) {
  std::size_t size_bytes = kBatchHeaderBytes + 8;
  for (const std::string& entry : entries) size_bytes += entry.size() + 4;
  Bytes buffer(size_bytes);
  BatchBuilder builder(buffer, options);
  for (const std::string& entry : entries) EXPECT_TRUE(builder.append(bytes_of(entry)));
  return first(buffer, builder.finish().size_bytes());
}

Texts events(std::size_t count) {
  Texts all;
  while (all.size() < count) {
    all.push_back(
        all.size() % 7 == 6 ? "" : R"({"kind":"order","id":)" + std::to_string(all.size()) + "}");
  }
  return all;
}

class CodecTest : public testing::TestWithParam<Codec> {
 protected:
  Bytes compressed(Bytes batch) {
    return first(batch, compressor_.compress(GetParam(), batch).size_bytes());
  }
  Result<Bytes> plain(const Bytes& bytes) {
    Result<BatchView> batch = BatchView::parse(bytes, bytes.size());
    if (batch) batch = decompressor_.plain(*batch);
    if (!batch) return fail(batch.error());
    return first(batch->bytes(), batch->size_bytes());
  }
  template <class Number>
  static bool parses_with(Bytes batch, std::size_t offset, Number value) {
    put(batch, offset, value);
    hash_again(batch);
    return BatchView::parse(batch, batch.size()).has_value();
  }

  codec::Compressor compressor_;
  codec::Decompressor decompressor_;
};
INSTANTIATE_TEST_SUITE_P(Codecs, CodecTest, testing::Values(Codec::kLz4, Codec::kZstd),
                         [](const auto& one) { return one.param == Codec::kLz4 ? "lz4" : "zstd"; });

TEST_P(CodecTest, ABatchOfEachVersionComesBackWithTheSameBytes) {
  for (const ProducerEpoch epoch : {kNoEpoch, ProducerEpoch(2)}) {
    BatchBuilder::Options options = kDemo;
    options.epoch = epoch;
    for (const std::size_t count : {20u, 21u, 22u, 23u, 5000u}) {
      Bytes original = batch_of(events(count), options), small = compressed(original);
      const BatchView view = BatchView::parse(small, small.size()).value();
      EXPECT_LT(small.size(), original.size() * 2 / 3);
      EXPECT_EQ(view.compression(), GetParam());
      EXPECT_FALSE(view.is_atomic());
      EXPECT_EQ(view.producer_epoch(), epoch);
      EXPECT_EQ(plain_size_bytes(view), original.size());
      EXPECT_EQ(plain_checksum(view), plain_checksum(BatchView::trusted(original)));
      EXPECT_EQ(plain(small), original);

      const Seal seal{Term(2), Index(5), 77, 1234};
      seal_batch(small, seal);
      seal_batch(original, seal);
      EXPECT_EQ(plain(small), original);
    }
  }
}

/// Another program wrote these bytes from wire/README.md. They must decompress in every release.
TEST_P(CodecTest, GoldenBytes) {
  const Bytes golden = from_hex(GetParam() == Codec::kLz4 ? R"(
53 4c 55 42 01 01 20 00  c0 23 7c 8a 39 6d 00 d8
fa 37 2c e1 35 3f 73 55  00 00 00 00 00 00 00 00
30 63 45 af b3 2f f7 07  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  07 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
03 00 00 00 10 00 00 00  88 00 00 00 24 00 00 00
44 d7 28 e8 9f 3c 08 cd  a0 00 00 00 14 00 00 00
af 06 00 00 00 73 6c 75  69 63 65 0a 00 7e 50 6c
75 69 63 65 00 00 00 00)"
                                                          : R"(
53 4c 55 42 01 01 40 00  70 38 1a 8b 2c 60 9b ea
95 27 80 d6 69 49 30 67  00 00 00 00 00 00 00 00
30 63 45 af b3 2f f7 07  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  07 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
03 00 00 00 10 00 00 00  90 00 00 00 2a 00 00 00
44 d7 28 e8 9f 3c 08 cd  a0 00 00 00 1a 00 00 00
28 b5 2f fd 00 48 8d 00  00 50 06 00 00 00 73 6c
75 69 63 65 01 00 93 52  05 09 00 00 00 00 00 00)");
  Bytes batch = batch_of(Texts(16, "sluice"));
  EXPECT_EQ(plain(golden), batch);
  const auto stream = compressed_stream(BatchView::trusted(golden));
  EXPECT_EQ(to_hex(replace_by_stream(batch, GetParam(), stream).bytes()), to_hex(golden));
}

TEST_P(CodecTest, SmallRandomAndAtomicBatchesStayAsTheyAre) {
  Random random(1);
  std::string noise(5000, ' ');
  for (char& c : noise) c = static_cast<char>(random.next());
  Bytes atomic(2000);
  BatchBuilder builder(atomic, {.producer = ProducerId(7), .epoch = ProducerEpoch(1)});
  ASSERT_TRUE(builder.set_atomic(Bytes(1000), 3, GetParam()));
  atomic.resize(builder.finish().size_bytes());
  for (const Bytes& batch : {batch_of({std::string(100, 'a')}), batch_of({noise}), atomic}) {
    EXPECT_EQ(compressed(batch), batch);
    EXPECT_EQ(plain(batch), batch);
  }
  EXPECT_EQ(decompressor_.size_bytes(), 0u);
}

TEST_P(CodecTest, TheLargestBatchOfZerosIsFilledUpToTheLimitOfExpansion) {
  const Bytes original = batch_of({std::string(kPlainBatchBytesMax - kBatchHeaderBytes - 4, '\0')});
  const Bytes small = compressed(original);
  EXPECT_EQ(small.size(), kPlainBatchBytesMax / kExpansionMax);
  EXPECT_TRUE(plain(small) == original);
  EXPECT_FALSE(parses_with(small, small.size() - 1, std::uint8_t{1})) << "the filling is zeros";
}

TEST_P(CodecTest, SizesAreCheckedBeforeAnythingIsDecompressed) {
  const Bytes small = compressed(batch_of(events(100)));
  const auto limit = static_cast<std::uint32_t>(kExpansionMax * small.size() - kBatchHeaderBytes);
  EXPECT_TRUE(parses_with(small, kEntriesBytesAt, limit));
  EXPECT_FALSE(parses_with(small, kEntriesBytesAt, limit + 1));
  EXPECT_FALSE(parses_with(small, kEntriesBytesAt, ~std::uint32_t{0}));
  EXPECT_FALSE(parses_with(small, kEntriesBytesAt, std::uint32_t{399})) << "less than the lengths";
  EXPECT_FALSE(parses_with(small, kStreamBytesAt, std::uint32_t{0}));
  EXPECT_FALSE(parses_with(small, kStreamBytesAt, static_cast<std::uint32_t>(small.size())));

  Bytes large = batch_of({std::string(1u << 20, 'a')});
  const Bytes stream(2 * kPlainBatchBytesMax / kExpansionMax - 100);  // the other limit is higher
  large.resize(replace_by_stream(large, GetParam(), stream).size_bytes());
  const std::uint32_t largest = kPlainBatchBytesMax - kBatchHeaderBytes;
  EXPECT_TRUE(parses_with(large, kEntriesBytesAt, largest));
  EXPECT_FALSE(parses_with(large, kEntriesBytesAt, largest + 1));
}

TEST_P(CodecTest, CompressionGoesWithNoOtherFlagAndNoOtherKind) {
  BatchBuilder::Options options = kDemo;
  options.epoch = ProducerEpoch(1);
  const Bytes small = compressed(batch_of(events(100), options));
  const std::uint16_t flags = BatchView::trusted(small).header().flags();
  for (unsigned bit = 0; bit < 16; ++bit) {
    const auto more = static_cast<std::uint16_t>(flags | 1u << bit);
    EXPECT_EQ(parses_with(small, kFlagsAt, more), more == flags) << bit;
  }
  for (std::uint8_t kind = 2; kind <= 6; ++kind) EXPECT_FALSE(parses_with(small, 5, kind));
}

TEST_P(CodecTest, NoChangedByteGivesOtherEntries) {
  const Bytes original = batch_of(events(40)), small = compressed(original);
  std::size_t refused = 0;
  for (std::size_t at = kBatchHeaderBytes; at < small.size(); ++at) {
    for (const int bit : {0, 3, 7}) {
      Bytes changed = small;
      changed[at] ^= std::byte{1} << bit;
      hash_again(changed);
      const Result<Bytes> result = plain(changed);
      EXPECT_EQ(result.value_or(original), original) << at;
      refused += result ? 0u : 1u;
    }
  }
  EXPECT_GT(refused, 2 * (small.size() - kBatchHeaderBytes));
}

TEST_P(CodecTest, TheEntriesMustBeAsManyAsTheHeaderSays) {
  for (const std::uint32_t count : {39u, 41u}) {
    Bytes small = compressed(batch_of(events(40)));
    put(small, kEntryCountAt, count);
    hash_again(small);
    ASSERT_TRUE(BatchView::parse(small, small.size()));
    EXPECT_EQ(plain(small), fail(Errc::kBadContent));
  }
}

TEST_P(CodecTest, NothingMayFollowTheStream) {
  const Bytes original = batch_of(events(100)), small = compressed(original);
  const auto stream = compressed_stream(BatchView::trusted(small));
  // For zstd this is an empty frame that a reader skips.
  Bytes longer = first(stream, stream.size()), batch = original;
  for (const std::byte b : from_hex("50 2a 4d 18 00 00 00 00")) longer.push_back(b);
  EXPECT_EQ(decompressor_.plain(replace_by_stream(batch, GetParam(), longer)).error(),
            Errc::kBadContent);
}

TEST_P(CodecTest, BatchesStayUntilClearAndSharedOnesAfterIt) {
  const Bytes one = batch_of(events(50)), other = batch_of(Texts(900, "other"));
  const Bytes small_one = compressed(one), small_other = compressed(other);
  const auto expand = [&](const Bytes& small) {
    return decompressor_.plain(BatchView::trusted(small)).value().bytes();
  };
  const auto kept = expand(small_one);
  for (int i = 0; i < 20; ++i) expand(small_other);
  EXPECT_EQ(decompressor_.size_bytes(), one.size() + 20 * other.size());
  const auto last = expand(small_one);
  const codec::Decompressor::Memory memory = decompressor_.share();
  decompressor_.clear();
  for (int i = 0; i < 30; ++i) expand(small_other);
  EXPECT_EQ(first(kept, kept.size()), one);
  EXPECT_EQ(first(last, last.size()), one);

  decompressor_.clear();
  const std::byte* const place = expand(small_one).data();
  decompressor_.clear();
  EXPECT_EQ(expand(small_other).data(), place) << "the memory is reused";
}

TEST(Codecs, OnlyKnownOnesAreOptions) {
  EXPECT_EQ(codec::problem_with(Codec::kZstd), "");
  EXPECT_EQ(codec::problem_with(Codec{3}), "choose none, lz4 or zstd");
}

}  // namespace
}  // namespace sluice::test
