// engine/group/recover: what a start may conclude from the small files beside a damaged stream.
#include "engine/group/recover.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "engine/group/take_back.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/segment_image.h"
#include "engine/storage/small_file.h"
#include "segments/names.h"
#include "segments/number_file.h"
#include "tests/storage/stream_on_disk.h"

namespace sluice::group {
namespace {

namespace fs = std::filesystem;

/// Segment 1 has chunks, and segment 2 is prepared.
class DamagedStreamTest : public testing::Test {
 protected:
  DamagedStreamTest() {
    stream_.start(options_);
    stream_.write_mark();
    while (stream_.commit().log().segments().size() < 2) {
      stream_.turn();
    }
    fs::create_directory(storage::index_directory(stream_.root()));
  }
  /// Ends the process after two marks.
  void end() {
    stream_.write_mark();
    stream_.write_mark();
    last_seq_ = stream_.commit().log().last_seq();
    stream_.end();
  }
  void write(const std::string& path, const std::vector<std::byte>& bytes) {
    ASSERT_GE(storage::replace_file(stream_.io(), path, bytes), 0);
  }
  void record_stop(Epoch first_epoch) {
    write(storage::index_directory(stream_.root()) + "/" + storage::kCleanStopFileName,
          segments::write_clean_stop(options_, {first_epoch, Epoch(1), last_seq_}));
  }
  [[nodiscard]] std::string path_of(std::uint64_t epoch) const {
    return stream_.root() + "/" + segments::segment_name(Epoch(epoch));
  }
  void damage(std::uint64_t epoch, std::uint64_t offset) {
    std::fstream file(path_of(epoch), std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(offset)) << "damage";
  }
  [[nodiscard]] std::expected<Recovered, std::string> start(bool salvages = false) {
    return recover(stream_.io(), stream_.root(), options_,
                   {.producers_max = 1, .salvages = salvages});
  }
  [[nodiscard]] std::expected<Recovered, std::string> accept_loss() {
    return recover(stream_.io(), stream_.root(), options_,
                   {.producers_max = 1, .accepts_loss = true});
  }
  /// Builds the next batch of the log, and does not write it.
  void make_batch() {
    std::vector<std::uint64_t>& buffer = batches_.emplace_back(BatchBuilder::size_for(8) / 8);
    const auto bytes = std::as_writable_bytes(std::span(buffer));
    BatchBuilder builder(bytes, {.cluster = options_.cluster});
    EXPECT_TRUE(builder.append(std::vector<std::byte>(8)));
    const BatchView batch = builder.finish();
    seal_batch(bytes, {Term(1), Index(batches_.size()), checksum_, 1});
    checksum_ = batch.header_checksum();
  }
  segments::Location append() {
    make_batch();
    return place(batches_.size(), /*moves=*/false);
  }
  /// In a chunk of its own.
  segments::Location place(std::size_t index, bool moves) {
    const auto batch = BatchView::trusted(std::as_bytes(std::span(batches_[index - 1])));
    storage::GroupCommit& commit = stream_.commit();
    while (commit.make_room(batch.size_bytes()) != storage::GroupCommit::Room::kYes) stream_.turn();
    const auto at = (moves ? commit.append_moved(batch) : commit.append_batch(batch)).location;
    stream_.run_until(at.seq);
    return at;
  }

  const segments::Options options_ = storage::StreamOnDisk::options(1u << 20, 64u << 10);
  storage::StreamOnDisk stream_;
  ChunkSeq last_seq_;
  std::vector<std::vector<std::uint64_t>> batches_;
  std::uint64_t checksum_ = 0;
};

TEST_F(DamagedStreamTest, OnlyTheRecordOfThisProcessesStopProvesThatASegmentIsBlank) {
  end();
  damage(2, 20);
  EXPECT_FALSE(start()) << "after a kill, the file can have had a vote";
  record_stop(Epoch(7));
  EXPECT_FALSE(start());
  record_stop(Epoch(1));
  for (int i = 0; i < 2; ++i, fs::remove(path_of(2))) {
    const auto found = start();
    ASSERT_TRUE(found) << found.error();
    EXPECT_EQ(found->blank, Epoch(2));
    EXPECT_EQ(found->end.last_seq, last_seq_);
    EXPECT_FALSE(found->lost);
  }
}

TEST_F(DamagedStreamTest, ACutDoesNotForgetThePeers) {
  const segments::PeerDirectory peer{NodeId(2), {5, 6}, 2};
  ASSERT_EQ(stream_.commit().make_room(64), storage::GroupCommit::Room::kYes);
  const segments::Location at = stream_.commit().append_peer(peer);
  stream_.run_until(at.seq);
  end();
  write(storage::peers_path(stream_.root()), segments::write_peers(options_, std::span(&peer, 1)));
  damage(1, at.offset);
  const auto found = start(/*salvages=*/true);
  ASSERT_TRUE(found && found->lost);
  ASSERT_TRUE(found->peers.contains(peer.node));
  EXPECT_EQ(found->peers.at(peer.node).directory, peer.directory);
}

TEST_F(DamagedStreamTest, ASecondCutKeepsTheCopyOfTheFirst) {
  append();
  const segments::Location second = append();
  append();
  end();
  damage(1, second.offset - 50);
  ASSERT_TRUE(start(/*salvages=*/true));
  damage(1, 20);
  ASSERT_TRUE(start(/*salvages=*/true));
  ASSERT_TRUE(take_back(stream_.io(), stream_.root(), options_, {.producers_max = 1},
                        segments::Holes::kEndTheLog));
  EXPECT_EQ(start().value().groups.at(GroupId(0)).index.last_checksum(), checksum_);
}

/// A cut can set the segments of an interrupted salvage aside too.
TEST_F(DamagedStreamTest, ABatchWithANewChecksumCutsNoLeftovers) {
  for (int i = 0; i < 3; ++i) append();
  seal_batch(std::as_writable_bytes(std::span(batches_[1])), {Term(1), Index(2), 77, 1});
  place(2, /*moves=*/false);
  end();
  storage::SegmentImage image(stream_.io(), /*direct=*/false);
  ASSERT_EQ(image.read_segment(path_of(1)), "");
  segments::Leftovers left;
  left.add(options_, {Epoch(1), image.bytes()});
  EXPECT_EQ(left.logs.at(GroupId(0)).batches.size(), 3u);
}

TEST_F(DamagedStreamTest, TheMarkRemembersThatALossWasAccepted) {
  end();
  damage(2, 20);
  EXPECT_FALSE(start(/*salvages=*/true).value().keeps_files);
  EXPECT_TRUE(accept_loss().value().keeps_files);
  EXPECT_TRUE(start().value().keeps_files);
}

TEST_F(DamagedStreamTest, OnlyAnOperatorGoesOnWithAMarkThatCannotBeRead) {
  end();
  std::ofstream(storage::lost_mark_path(stream_.root())).close();
  const auto refused = start(/*salvages=*/true);
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().contains("cannot be read")) << refused.error();
  ASSERT_TRUE(accept_loss());
  EXPECT_GE(start().value().end.held_to, Epoch(1));
}

TEST_F(DamagedStreamTest, AStartRemovesACopyThatAKillHasInterrupted) {
  end();
  damage(2, 20);
  ASSERT_TRUE(start(/*salvages=*/true));
  const std::string unfinished = storage::temporary_name(stream_.io(), path_of(1) + ".cut");
  std::ofstream(unfinished) << "a part";
  ASSERT_TRUE(start());
  EXPECT_FALSE(fs::exists(unfinished));
}

TEST_F(DamagedStreamTest, TheFilesOfAnEarlierRejoinDoNotCountForANewCut) {
  end();
  write(path_of(9) + ".cut", std::vector<std::byte>(8));
  damage(2, 20);
  ASSERT_TRUE(start(/*salvages=*/true));
  EXPECT_TRUE(fs::exists(path_of(9) + ".kept") && !fs::exists(path_of(9) + ".cut"));
}

/// The first batch has moved after the damage, so the others form no chain after the cut.
TEST_F(DamagedStreamTest, TheSegmentsOfABrokenLogAreHeldAndGiveItsBatchesBack) {
  make_batch();
  append();
  const segments::Location third = append();
  stream_.write_mark();
  place(1, /*moves=*/true);
  end();
  damage(1, third.offset - 50);
  const auto cut = start(/*salvages=*/true);
  ASSERT_TRUE(cut && cut->groups.at(GroupId(0)).broken);
  stream_.start(options_);
  stream_.write_mark();
  EXPECT_EQ(stream_.commit().log().oldest_epoch(), Epoch(1));
  stream_.end();
  const std::string copy = path_of(1) + ".cut", away = path_of(1) + ".away";
  fs::rename(copy, away);
  EXPECT_EQ(keep_held_segments(stream_.io(), stream_.root(), options_, start().value()), "");
  EXPECT_TRUE(fs::exists(copy)) << "a node that accepts the loss would free the segment";
  fs::rename(away, copy);

  const auto report = take_back(stream_.io(), stream_.root(), options_, {.producers_max = 1},
                                segments::Holes::kEndTheLog);
  ASSERT_TRUE(report) << report.error();
  EXPECT_TRUE(start().value().goes_alone) << "it must not rejoin with this log";
  EXPECT_EQ(report->logs.at(0).taken, (segments::IndexRange{Index(1), Index(3)}));
  EXPECT_EQ(start().value().groups.at(GroupId(0)).index.last_checksum(), checksum_);
}

}  // namespace
}  // namespace sluice::group
