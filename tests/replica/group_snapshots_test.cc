// From which node an unfinished download goes on, if the nodes have different snapshots.
#include "engine/state/group_snapshots.h"

#include <gtest/gtest.h>

#include <array>
#include <filesystem>
#include <fstream>

#include "engine/state/to_leader.h"
#include "tests/replica/lone_context.h"

namespace sluice::state {
namespace {

class SnapshotSource : public LoneContext {
 protected:
  static constexpr NodeId kOther{2}, kFirstSource{3};
  static constexpr Index kIndex{100};
  static constexpr std::uint64_t kSum = 7;

  SnapshotSource() { snapshots_.part = snapshots_.paths.part(kIndex, kSum); }
  void hear(NodeId node, Index index, std::uint64_t sum) {
    snapshots_.offers[node].snapshot = {.position = {index, Term(1), 0}, .content_checksum = sum};
  }

  GroupSnapshots snapshots_{context_, node_.group()};
};

using ReplicaNews = SnapshotSource;

TEST_F(ReplicaNews, AProgramHasTimeToStartItsReplicaAndAClosedOneKeepsItsVersion) {
  ReplicaSet& replicas = snapshots_.replicas;
  EXPECT_FALSE(replicas.news_for(kOther));
  replicas.hear(kOther, {0, 0, 0, 0, 0, /*version=*/2, wire::Presence::Present, 0, 0, 0});
  EXPECT_EQ(replicas.news_for(kOther)->presence(), wire::Presence::Unknown);
  config_.election_timeout_ms = 0;  // the time is over
  EXPECT_EQ(replicas.news_for(kOther)->presence(), wire::Presence::Absent);
  replicas.on_start(/*version=*/1);
  replicas.on_close();
  EXPECT_EQ(replicas.news_for(kOther)->presence(), wire::Presence::Present);
  EXPECT_EQ(replicas.news_for(kOther)->version(), 1u);
}

class OwnerOfTheLog : public SnapshotSource {
 protected:
  void SetUp() override { node_.lead(); }
  Index last() { return node_.group().index.last_index(); }
  std::span<std::byte> build(BatchBuilder::Options options) {
    options.cluster = group::LoneNode::kCluster;
    options.group = node_.group().id;
    BatchBuilder builder(buffer_, options);
    EXPECT_TRUE(builder.append({}));
    return std::span(buffer_).first(builder.finish().size_bytes());
  }
  void put(const BatchBuilder::Options& options) {
    ASSERT_EQ(node_.groups().propose(node_.group(), build(options)).answer,
              group::Proposed::Answer::kPlaced);
    node_.commit_all();
  }
  /// Of the epochs of two replicas, on the leader and on a follower.
  std::uint64_t epochs_taken() {
    const Index before = last();
    const auto epoch_of = [this](std::uint64_t id) {
      return build(
          {.kind = BatchKind::kEpoch, .producer = ProducerId(id), .epoch = ProducerEpoch(1)});
    };
    (void)to_leader_.send(node_.group(), epoch_of(1));
    EXPECT_EQ(to_leader_.take(epoch_of(2)), net::Connection::Taken::kYes);
    return last() - before;
  }
  bool grants(wire::WishKind kind) {
    const Index before = last();
    to_leader_.send(node_.group(), kind, before);
    return last() > before;
  }

  ToLeader to_leader_{context_};
  alignas(8) std::array<std::byte, 256> buffer_{};
};

TEST_F(OwnerOfTheLog, ACopyTakesCommandsOnlyAfterTheHandOver) {
  put({.kind = BatchKind::kNoop, .producer = kCopyClaim, .first_sequence = kClaimedByCopy});
  EXPECT_EQ(epochs_taken(), 0u);
  put({.kind = BatchKind::kNoop, .producer = kCopyClaim, .first_sequence = kHandedOver});
  EXPECT_EQ(epochs_taken(), 2u);
  EXPECT_TRUE(grants(wire::WishKind::Mark));
}

TEST_F(OwnerOfTheLog, AWriterKeepsMachinesAway) {
  put({.kind = BatchKind::kEpoch,
       .producer = kWriterProducer,
       .epoch = ProducerEpoch(1),
       .fence = true});
  EXPECT_EQ(epochs_taken(), 0u);
  EXPECT_FALSE(grants(wire::WishKind::Mark));
  EXPECT_FALSE(grants(wire::WishKind::Version));
  EXPECT_TRUE(grants(wire::WishKind::BeginCompaction));
}

TEST_F(OwnerOfTheLog, PostgresKeepsMachinesAndCompactorsAway) {
  put({.kind = BatchKind::kEpoch,
       .producer = kPostgresProducer,
       .epoch = ProducerEpoch(1),
       .fence = true});
  EXPECT_EQ(epochs_taken(), 0u);
  EXPECT_FALSE(grants(wire::WishKind::Mark));
  EXPECT_FALSE(grants(wire::WishKind::BeginCompaction));
}

using SnapshotInterval = SnapshotSource;

TEST_F(SnapshotInterval, ItIsFourTimesTheSnapshotWithinItsLimits) {
  const auto interval_after = [this](std::uint64_t size_bytes) {
    snapshots_.add({.size_bytes = size_bytes});
    return snapshots_.interval_bytes();
  };
  snapshots_.needs = {.snapshot_every = 5000, .snapshot_every_max = 20'000};
  snapshots_.room.free_bytes = 1'000'000;
  EXPECT_EQ(snapshots_.interval_bytes(), 5000u);
  EXPECT_EQ(interval_after(1000), 5000u);
  EXPECT_EQ(interval_after(3000), 12'000u);
  EXPECT_EQ(interval_after(9000), 20'000u);
  snapshots_.needs.snapshot_every_max = 0;
  EXPECT_EQ(interval_after(9000), 5000u);
}

TEST_F(SnapshotInterval, ItGrowsOnlyIntoAnEighthOfTheFreeSpace) {
  snapshots_.needs = {.snapshot_every = 5000, .snapshot_every_max = 20'000};
  snapshots_.add({.size_bytes = 9000});
  EXPECT_EQ(snapshots_.interval_bytes(), 20'000u) << "before the first look at the disk";
  snapshots_.room.free_bytes = 80'000;
  EXPECT_EQ(snapshots_.interval_bytes(), 10'000u);
  snapshots_.room.free_bytes = 30'000;
  EXPECT_EQ(snapshots_.interval_bytes(), 5000u);
}

using SnapshotRoom = SnapshotSource;

TEST_F(SnapshotRoom, AnOlderFileCountsWithItsOwnSize) {
  config_.data_dir = node_.directory();
  GroupSnapshots snapshots(context_, node_.group());
  std::filesystem::create_directory(snapshots.paths.directory());
  std::ofstream(snapshots.paths.whole(kIndex)).close();
  std::filesystem::resize_file(snapshots.paths.whole(kIndex), 1100u << 10);
  snapshots.room.log.file_bytes = 1200u << 10;  // of the spare file, before it became a snapshot
  snapshots.add({.position = {kIndex, Term(1), 0}, .size_bytes = 1000u << 10});
  EXPECT_EQ(snapshots.sizes().file_bytes, 1100u << 10);
}

TEST_F(SnapshotSource, ThePartWaitsForTheOfferOfItsNode) {
  hear(kOther, kIndex, kSum + 1);
  EXPECT_EQ(snapshots_.source(), kNoNode);
  hear(kFirstSource, kIndex, kSum);
  EXPECT_EQ(snapshots_.source(), kFirstSource);
}

TEST_F(SnapshotSource, ThePartIsPreferredToTheSnapshotOfALateReplica) {
  hear(kOther, kIndex + 5, kSum + 1);
  hear(kFirstSource, kIndex, kSum);
  EXPECT_EQ(snapshots_.source(), kFirstSource);
}

TEST_F(SnapshotSource, ThePartIsGivenUpIfAllNodesHaveOtherSnapshots) {
  hear(kOther, kIndex + 5, kSum + 1);
  hear(kFirstSource, kIndex + 1, kSum + 2);
  EXPECT_EQ(snapshots_.source(), kOther);
}

TEST_F(SnapshotSource, ThePartIsGivenUpIfItsNodeStaysSilent) {
  hear(kOther, kIndex, kSum + 1);
  config_.election_timeout_ms = 0;
  EXPECT_EQ(snapshots_.source(), kOther);
}

TEST_F(SnapshotSource, ANewDownloadDoesNotWait) {
  snapshots_.part.clear();
  hear(kOther, kIndex, kSum + 1);
  EXPECT_EQ(snapshots_.source(), kOther);
}

}  // namespace
}  // namespace sluice::state
