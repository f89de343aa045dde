// Version 2 of a batch: producers with epochs, and payloads that nodes do not look into.
#include <gtest/gtest.h>

#include "tests/wire/bytes.h"
#include "wire/batch.h"
#include "wire/checksum.h"

namespace sluice::batch_version_2_test {
namespace {

using test::Bytes;
using test::bytes_of;
using test::put;

constexpr std::size_t kMax = 1u << 20;
// Offsets of wire/README.md, written down again on purpose: a change of format must meet a test.
constexpr std::size_t kVersionAt = 4, kKindAt = 5, kFlagsAt = 6, kProducerAt = 56,
                      kEntryCountAt = 84, kPayloadAt = 96;

constexpr BatchBuilder::Options kWriter{.cluster = ClusterId(11),
                                        .group = GroupId(3),
                                        .producer = ProducerId(0x0000'1122'3344'5566),
                                        .first_sequence = Sequence(9),
                                        .epoch = ProducerEpoch(0x0203)};

Bytes finished(BatchBuilder& builder, Bytes& buffer) {
  buffer.resize(builder.finish().size_bytes());
  return buffer;
}

Bytes with_epoch() {
  Bytes buffer(256);
  BatchBuilder builder(buffer, kWriter);
  EXPECT_TRUE(builder.append(bytes_of("hello")));
  return finished(builder, buffer);
}

Bytes epoch_begins(bool fence) {
  BatchBuilder::Options options = kWriter;
  options.kind = BatchKind::kEpoch;
  options.fence = fence;
  Bytes buffer(256);
  BatchBuilder builder(buffer, options);
  EXPECT_TRUE(builder.append({}));
  return finished(builder, buffer);
}

Bytes atomic(std::uint32_t records, Codec codec = Codec::kNone) {
  Bytes buffer(256);
  BatchBuilder builder(buffer, kWriter);
  EXPECT_TRUE(builder.set_atomic(bytes_of("any bytes"), records, codec));
  return finished(builder, buffer);
}

Errc error_with(Bytes batch, std::size_t at, auto value) {
  put(batch, at, value);
  put(batch, 8, header_checksum(std::span<const std::byte>(batch).first(kPayloadAt), 8));
  const auto parsed = BatchView::parse(batch, kMax);
  return parsed ? Errc::kOk : parsed.error();
}

TEST(BatchVersion2, GoldenBytes) {
  const auto expect = [](const Bytes& batch, std::string_view golden) {
    EXPECT_EQ(test::to_hex(batch), test::to_hex(test::from_hex(golden)));
  };
  expect(epoch_begins(/*fence=*/true), R"(
    53 4c 55 42 02 05 10 00  01 fc a1 59 37 9e dd a8
    3d 19 fc 16 26 c9 b2 48  00 00 00 00 00 00 00 00
    0b 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
    00 00 00 00 00 00 00 00  66 55 44 33 22 11 03 02
    09 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
    03 00 00 00 01 00 00 00  68 00 00 00 04 00 00 00
    00 00 00 00 00 00 00 00)");
  expect(with_epoch(), R"(
    53 4c 55 42 02 01 00 00  37 4a 12 e2 8b 25 0d 0f
    4c 2f a9 fc 9f 6f 88 bb  00 00 00 00 00 00 00 00
    0b 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
    00 00 00 00 00 00 00 00  66 55 44 33 22 11 03 02
    09 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
    03 00 00 00 01 00 00 00  70 00 00 00 09 00 00 00
    05 00 00 00 68 65 6c 6c  6f 00 00 00 00 00 00 00)");
  expect(atomic(3, Codec::kZstd), R"(
    53 4c 55 42 02 01 05 00  43 26 fa 11 ab 9d c0 9e
    7c f4 21 99 5b ff fa 3c  00 00 00 00 00 00 00 00
    0b 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
    00 00 00 00 00 00 00 00  66 55 44 33 22 11 03 02
    09 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
    03 00 00 00 03 00 00 00  70 00 00 00 09 00 00 00
    61 6e 79 20 62 79 74 65  73 00 00 00 00 00 00 00)");
}

TEST(BatchVersion2, EpochAndIdShareAField) {
  const Bytes bytes = with_epoch();
  EXPECT_EQ(bytes[kVersionAt], std::byte{2});
  EXPECT_EQ(test::to_hex(std::span(bytes).subspan(kProducerAt, 8)),
            test::to_hex(test::from_hex("66 55 44 33 22 11 03 02")));
  const auto batch = BatchView::parse(bytes, kMax);
  ASSERT_TRUE(batch);
  EXPECT_EQ(batch->producer(), kWriter.producer);
  EXPECT_EQ(batch->producer_epoch(), kWriter.epoch);
  EXPECT_EQ(test::text_of(*batch->begin()), "hello");
}

TEST(BatchVersion2, ABatchThatNeedsNothingOfItStaysVersionOne) {
  Bytes buffer(256);
  BatchBuilder builder(buffer, {.producer = ProducerId(~std::uint64_t{0})});
  ASSERT_TRUE(builder.append({}));
  const BatchView batch = builder.finish();
  EXPECT_EQ(batch.version(), 1);
  EXPECT_EQ(batch.producer(), ProducerId(~std::uint64_t{0})) << "an id of version 1 has 64 bits";
  EXPECT_EQ(batch.producer_epoch(), kNoEpoch);
}

TEST(BatchVersion2, AProducerHasAnIdAndAnEpoch) {
  EXPECT_EQ(error_with(with_epoch(), kProducerAt, std::uint64_t{7}), Errc::kBadContent);
  EXPECT_EQ(error_with(with_epoch(), kProducerAt, std::uint64_t{7} << 48), Errc::kBadContent);
  EXPECT_EQ(error_with(with_epoch(), kProducerAt, std::uint64_t{0}), Errc::kOk);
}

TEST(BatchVersion2, AnEpochIsOneEmptyEntryOfAProducer) {
  for (const bool fence : {false, true}) {
    const Bytes bytes = epoch_begins(fence);
    const auto batch = BatchView::parse(bytes, kMax);
    ASSERT_TRUE(batch);
    EXPECT_EQ(batch->kind(), BatchKind::kEpoch);
    EXPECT_EQ(batch->is_fence(), fence);
    EXPECT_FALSE(batch->is_atomic());
  }
  EXPECT_EQ(error_with(epoch_begins(false), kProducerAt, std::uint64_t{0}), Errc::kBadContent);
  EXPECT_EQ(error_with(epoch_begins(false), kFlagsAt, kFlagOpaque), Errc::kBadContent);
  EXPECT_EQ(error_with(epoch_begins(false), kVersionAt, std::uint8_t{1}), Errc::kBadContent);
  EXPECT_EQ(error_with(with_epoch(), kKindAt, std::uint8_t{5}), Errc::kBadContent) << "not empty";
}

TEST(BatchVersion2, AnAtomicBatchHasRecordsThatOnlyTheApplicationKnows) {
  const Bytes bytes = atomic(kAtomicEntriesMax, Codec::kZstd);
  const auto batch = BatchView::parse(bytes, kMax);
  ASSERT_TRUE(batch);
  EXPECT_TRUE(batch->is_atomic());
  EXPECT_EQ(batch->codec(), Codec::kZstd);
  EXPECT_EQ(batch->entry_count(), kAtomicEntriesMax);
  EXPECT_EQ(test::text_of(batch->payload()), "any bytes");
  EXPECT_EQ(batch->begin(), batch->end());
  EXPECT_EQ(error_with(atomic(1), kEntryCountAt, kAtomicEntriesMax + 1), Errc::kBadContent);
}

TEST(BatchVersion2, UnknownFlagsCodecsAndVersionsAreRefused) {
  for (int bit = 4; bit < 16; ++bit) {
    const auto flags = static_cast<std::uint16_t>(kFlagOpaque | 1u << bit);
    EXPECT_EQ(error_with(atomic(1), kFlagsAt, flags), Errc::kBadContent) << bit;
  }
  for (const unsigned codec : {3u, 4u, 5u, 6u, 7u}) {
    EXPECT_EQ(error_with(atomic(1), kFlagsAt, static_cast<std::uint16_t>(codec << 1)),
              Errc::kBadContent);
  }
  EXPECT_EQ(error_with(with_epoch(), kVersionAt, std::uint8_t{0}), Errc::kBadVersion);
  EXPECT_EQ(error_with(with_epoch(), kVersionAt, std::uint8_t{3}), Errc::kBadVersion);
  EXPECT_EQ(error_with(with_epoch(), kKindAt, std::uint8_t{4}), Errc::kBadContent)
      << "configurations are not known yet";
}

TEST(BatchVersion2, VersionOneKnowsNoFlags) {
  Bytes buffer(256);
  BatchBuilder builder(buffer, {});
  ASSERT_TRUE(builder.append({}));
  EXPECT_EQ(error_with(finished(builder, buffer), kFlagsAt, kFlagOpaque), Errc::kBadContent);
}

}  // namespace
}  // namespace sluice::batch_version_2_test
