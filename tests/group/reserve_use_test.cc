// Which entries a leader takes while the disks of a majority are full.
#include "engine/group/reserve_use.h"

#include <gtest/gtest.h>

#include <atomic>
#include <initializer_list>
#include <string>
#include <vector>

#include "engine/group/writer_rules.h"
#include "tests/group/lone_node.h"

namespace sluice::group {
namespace {

class ReserveUseTest : public testing::Test {
 protected:
  ReserveUseTest() {
    node_.lead();
    node_.group().raft.on_conditions({.disk_full = true});
  }

  static std::string offsets_record(std::size_t size_bytes) {
    return std::string("\x10\0\0\0SLOF", 8) + std::string(size_bytes, '.');
  }
  bool takes(std::initializer_list<std::string> entries, BatchKind kind = BatchKind::kData) {
    std::vector<std::uint64_t> words(8192);
    const auto buffer = std::as_writable_bytes(std::span(words));
    if (kind == BatchKind::kEpoch) ++epoch_;
    BatchBuilder builder(buffer,
                         {.cluster = LoneNode::kCluster,
                          .group = node_.group().id,
                          .kind = kind,
                          .producer = ProducerId(kind == BatchKind::kEpoch ? 8 : 7),
                          .first_sequence = Sequence(sequence_),
                          .epoch = kind == BatchKind::kEpoch ? ProducerEpoch(epoch_) : kNoEpoch});
    for (const std::string& entry : entries)
      EXPECT_TRUE(builder.append(std::as_bytes(std::span(entry))));
    const auto batch = buffer.first(builder.finish().size_bytes());
    const Proposed proposed = node_.groups().propose(node_.group(), batch);
    if (proposed.answer != Proposed::Answer::kPlaced) {
      EXPECT_EQ(proposed.refusal, Errc::kNoSpace);
      return false;
    }
    if (kind == BatchKind::kData) sequence_ += entries.size();
    node_.commit_all();
    return true;
  }
  void turn_retention_off() { node_.group().config.retention = {Retention::kAll, Retention::kAll}; }
  /// Returns how many records of 50,000 bytes the log takes.
  std::size_t fill() {
    std::size_t count = 0;
    while (count < 100 && takes({offsets_record(50'000)})) ++count;
    return count;
  }

  LoneNode node_;
  std::uint64_t sequence_ = 1;
  std::uint16_t epoch_ = 0;
};

TEST_F(ReserveUseTest, ALogOfOffsetsGrowsByAnEighthOfASegmentUntilItIsTrimmedOrThereIsSpace) {
  turn_retention_off();
  EXPECT_FALSE(takes({"an ordinary entry"}));
  EXPECT_EQ(fill(), 20u);

  ASSERT_EQ(node_.groups().propose_trim(node_.group(), Index(12)).answer,
            Proposed::Answer::kPlaced);
  node_.commit_all();
  node_.groups().apply_trims(node_.group());
  EXPECT_EQ(fill(), 10u);

  node_.group().raft.on_conditions({.disk_full = false});
  EXPECT_TRUE(takes({"an ordinary entry"}));
  node_.group().raft.on_conditions({.disk_full = true});
  EXPECT_EQ(fill(), 20u);
}

TEST_F(ReserveUseTest, OtherEntriesDoNotPassForOffsets) {
  EXPECT_FALSE(takes({offsets_record(10)})) << "in an ordinary group";
  turn_retention_off();
  EXPECT_FALSE(takes({offsets_record(10), "an ordinary entry"}));
  EXPECT_TRUE(takes({offsets_record(10), offsets_record(10)}));
}

TEST_F(ReserveUseTest, WithFourSegmentsInReserveALogGrowsByAQuarterOfOne) {
  turn_retention_off();
  segments::Options options = node_.commit().log().options();
  options.segment_bytes = 256u << 10;
  options.reserve_segments = 4;
  std::vector<std::uint64_t> words(16'384);
  const auto admits = [&](std::size_t size_bytes) {
    const auto buffer = std::as_writable_bytes(std::span(words));
    BatchBuilder builder(
        buffer,
        {.cluster = LoneNode::kCluster, .producer = ProducerId(7), .first_sequence = Sequence(1)});
    const std::string record = offsets_record(size_bytes);
    EXPECT_TRUE(builder.append(std::as_bytes(std::span(record))));
    const auto batch = BatchView::trusted(buffer.first(builder.finish().size_bytes()));
    return ReserveUse(options).admits(node_.group(), batch);
  };
  EXPECT_TRUE(admits(60'000));
  EXPECT_FALSE(admits(70'000));
}

TEST_F(ReserveUseTest, TheNextOwnerOfALogCanAcquireItToTrimIt) {
  static const std::atomic<Features> kActive = kFeatures;
  node_.groups().watch_features(kActive);
  const auto acquires = [&] {
    WriterEpoch epoch(LoneNode::kCluster, node_.group().id, ProducerEpoch(epoch_++),
                      writer_token(1));
    const TenureRecord tenure{.last_token = 2, .token = 2, .owner = "next"};
    const Proposed proposed = node_.groups().propose_opening(node_.group(), epoch.bytes(), tenure);
    node_.commit_all();
    return proposed.answer == Proposed::Answer::kPlaced;
  };
  EXPECT_FALSE(acquires()) << "anybody can trim a log that was never acquired";
  node_.group().config.tenure.last_token = 1;
  std::uint32_t count = 0;
  while (count <= ReserveUse::kEpochsInARowMax && acquires()) ++count;
  EXPECT_EQ(count, ReserveUse::kEpochsInARowMax);
}

TEST_F(ReserveUseTest, EpochsWithoutRecordsDoNotUseItUp) {
  EXPECT_FALSE(takes({""}, BatchKind::kEpoch));
  turn_retention_off();
  for (std::uint32_t i = 0; i < ReserveUse::kEpochsInARowMax; ++i) {
    ASSERT_TRUE(takes({""}, BatchKind::kEpoch));
  }
  EXPECT_FALSE(takes({""}, BatchKind::kEpoch));
  EXPECT_TRUE(takes({offsets_record(10)}));
  EXPECT_TRUE(takes({""}, BatchKind::kEpoch));
}

TEST_F(ReserveUseTest, NorDoThoseOfManyGroups) {
  std::vector<std::uint32_t> counts;
  for (int i = 0; i < 6; ++i) {
    node_.add({NodeId(1)});
    node_.lead();
    node_.group().raft.on_conditions({.disk_full = true});
    turn_retention_off();
    std::uint32_t& count = counts.emplace_back();
    while (takes({""}, BatchKind::kEpoch)) ++count;
  }
  EXPECT_EQ(counts, (std::vector<std::uint32_t>{256, 256, 256, 256, 20, 4}));

  ASSERT_TRUE(takes({offsets_record(10)}));
  std::uint32_t of_a_consumer = 0;
  while (takes({""}, BatchKind::kEpoch)) ++of_a_consumer;
  EXPECT_EQ(of_a_consumer, 256u);
}

TEST_F(ReserveUseTest, AReplicaNamesItsCommands) {
  StateFacts& state = state_of(node_.group());
  EXPECT_FALSE(takes({"delete"}));
  EXPECT_FALSE(takes({""}, BatchKind::kEpoch));
  state.may_use_reserve = [](std::string_view command) { return command == "delete"; };
  EXPECT_TRUE(takes({""}, BatchKind::kEpoch));
  EXPECT_TRUE(takes({"delete", "delete"}));
  EXPECT_FALSE(takes({"delete", "put"}));
  EXPECT_FALSE(takes({offsets_record(10)}));
}

}  // namespace
}  // namespace sluice::group
