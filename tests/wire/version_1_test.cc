// wire/version_1: the batches that clients of version 1 get, and the requests that they cannot
// send.
#include "wire/version_1.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/wire/bytes.h"

namespace sluice {
namespace {

using test::Bytes;

constexpr BatchBuilder::Options kInEpoch{
    .producer = ProducerId(7), .first_sequence = Sequence(4), .epoch = ProducerEpoch(2)};

/// A sealed batch with entries of these sizes.
Bytes logged(BatchBuilder::Options options, const std::vector<std::size_t>& sizes) {
  options.cluster = ClusterId(11);
  options.group = GroupId(3);
  Bytes bytes(512);
  BatchBuilder builder(bytes, options);
  for (const std::size_t size : sizes) EXPECT_TRUE(builder.append(Bytes(size, std::byte{'x'})));
  bytes.resize(builder.finish().size_bytes());
  seal_batch(bytes, {Term(5), Index(100), /*previous_checksum=*/77, /*timestamp_ns=*/99});
  return bytes;
}

Bytes translated(const Bytes& original) {
  const BatchOfVersion1 batch(BatchView::trusted(original));
  Bytes bytes(batch.head().begin(), batch.head().end());
  bytes.insert(bytes.end(), batch.rest().begin(), batch.rest().end());
  EXPECT_EQ(bytes.size(), BatchOfVersion1::size_for(BatchView::trusted(original)));
  EXPECT_LE(bytes.size(), original.size());
  return bytes;
}

template <class Build>
bool is_newer(FrameKind kind, Build build, const Bytes& batches = {}) {
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(build(envelope));
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  return needs_version_2({kind, bytes, batches, 0});
}

bool append_is_newer(const Bytes& batches,
                     const std::vector<wire::AppendCondition>& conditions = {}) {
  return is_newer(
      FrameKind::kClientAppend,
      [&](auto& to) { return wire::CreateClientAppendDirect(to, nullptr, &conditions); }, batches);
}

TEST(Version1, BatchesThatItKnowsStayAsTheyAre) {
  for (const Bytes& batch :
       {logged({.producer = ProducerId(~0ull)}, {5, 0}), logged({.kind = BatchKind::kNoop}, {0}),
        logged({.kind = BatchKind::kTrim}, {8})}) {
    EXPECT_EQ(translated(batch), batch);
    EXPECT_TRUE(BatchOfVersion1(BatchView::trusted(batch)).head().empty());
  }
}

TEST(Version1, DataOfAnEpochIsDataOfAProducerOfItsOwn) {
  const Bytes batch = logged(kInEpoch, {5, 0, 6});
  EXPECT_EQ(
      translated(batch),
      logged({.producer = ProducerId(2ull << 48 | 7), .first_sequence = Sequence(4)}, {5, 0, 6}));
  EXPECT_EQ(BatchOfVersion1(BatchView::trusted(batch)).rest().data(), &batch[kBatchHeaderBytes]);
}

TEST(Version1, EpochsMembersAndRetentionsAreNoops) {
  BatchBuilder::Options fence = kInEpoch;
  fence.kind = BatchKind::kEpoch;
  fence.fence = true;
  for (const Bytes& batch :
       {logged(fence, {0}), logged({.kind = BatchKind::kConfiguration}, {40}),
        logged({.kind = BatchKind::kCatalogue}, {300}), logged({.kind = BatchKind::kTrim}, {24})}) {
    EXPECT_EQ(translated(batch), logged({.kind = BatchKind::kNoop}, {0}));
  }
}

TEST(Version1, HasNoConditionsAndNoBatchesOfVersion2) {
  Bytes batches = logged({}, {5});
  EXPECT_FALSE(append_is_newer(batches));
  EXPECT_TRUE(append_is_newer(batches, {wire::AppendCondition{}}));
  const Bytes second = logged(kInEpoch, {5});
  batches.insert(batches.end(), second.begin(), second.end());
  EXPECT_TRUE(append_is_newer(batches));
  for (const std::uint32_t wrong_size : {0u, ~0u}) {
    test::put(batches, 88, wrong_size);
    EXPECT_FALSE(append_is_newer(batches));
  }
}

TEST(Version1, HasNoLevelsNoRetentionsAndElevenKindsOfFrames) {
  for (const bool newer : {false, true}) {
    const auto level = newer ? wire::ReadLevel::Linearizable : wire::ReadLevel::Committed;
    const auto read = [&](auto& to) { return wire::CreateClientRead(to, 1, 0, 1, 0, 0, 0, level); };
    EXPECT_EQ(is_newer(FrameKind::kClientRead, read), newer);
    const wire::Retention rule;
    const auto trim = [&](auto& to) {
      return wire::CreateClientTrim(to, 1, 0, 2, newer ? &rule : nullptr);
    };
    EXPECT_EQ(is_newer(FrameKind::kClientTrim, trim), newer);
    EXPECT_EQ(
        needs_version_2({newer ? FrameKind::kClientEnd : FrameKind::kClientStatus, {}, {}, 0}),
        newer);
  }
}

}  // namespace
}  // namespace sluice
