// Cleaning on a full disk: what moves into the reserve, and what comes back.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "segments/file_plan.h"
#include "segments/segment_log.h"
#include "segments/shorten.h"
#include "tests/segments/samples.h"

namespace sluice::segments::test {
namespace {

using Kind = FileStep::Kind;

/// A stream that has filled its disk with batches of two blocks.
class FullDiskTest : public testing::Test {
 protected:
  static constexpr std::uint32_t kReserve = 4, kSegments = 20;

  static Options options() {
    Options options = small_options();
    options.segment_bytes = 256 * kBlockBytes;
    options.chunk_bytes_max = 18 * kBlockBytes;
    options.reserve_segments = kReserve;
    return options;
  }

  FullDiskTest() {
    settle();
    while (!log_.reserve_is_short()) batches_.push_back(append(/*moved=*/false));
  }

  void settle() {
    while (const auto step = log_.next_step()) {
      const bool renames = step->kind == Kind::kRename || step->kind == Kind::kExchange;
      if ((step->kind == Kind::kAllocate && allocated_ == capacity_) || (renames && !can_rename_)) {
        step->kind == Kind::kExchange ? log_.exchange_failed() : log_.step_failed_no_space();
        continue;
      }
      has_blocks_ |= unlinks_free_blocks_ && step->kind == Kind::kUnlink && step->name != new_file_;
      if (step->kind == Kind::kCreate) new_file_ = step->name;
      if (step->kind == Kind::kWriteHeader && step->name == new_file_ && !has_blocks_) {
        log_.step_failed_no_space();
        continue;
      }
      if (step->kind == Kind::kWriteHeader) new_file_.clear();
      allocated_ += step->kind == Kind::kAllocate ? 1u : 0u;
      unlinked_ += step->kind == Kind::kUnlink && step->name.ends_with(".segment") ? 1u : 0u;
      log_.step_done();
    }
  }
  void open() {
    const std::uint32_t kept = log_.has_active() ? 1 : 0;
    if (log_.open_chunk(buffer_.span(), kept)) return;
    settle();
    ASSERT_TRUE(log_.open_chunk(buffer_.span(), kept)) << "the next start needs a segment";
  }
  void write() {
    const ChunkSeq seq = log_.close_chunk().seq;
    log_.on_written(seq);
    log_.on_durable(seq);
    settle();
  }
  void mark() {
    open();
    write();
  }
  Location append(bool moved, const Location* replaces = nullptr) {
    open();
    const Location at =
        (moved ? log_.append_moved(batch_.view()) : log_.append_batch(batch_.view()))->location;
    if (replaces != nullptr) log_.release(*replaces, RecordKind::kBatch);
    write();
    return at;
  }
  /// Of each `period` batches, the first `count` go.
  void trim(std::size_t count, std::size_t period) {
    std::vector<Location> kept;
    for (std::size_t i = 0; i < batches_.size(); ++i) {
      i % period < count ? log_.release(batches_[i], RecordKind::kBatch)
                         : kept.push_back(batches_[i]);
    }
    batches_ = std::move(kept);
    mark();
  }
  /// Does what the cleaner does, until the disk is not full or nothing is worth it.
  void clean() {
    while (log_.reserve_is_short()) {
      const std::vector<Epoch> chosen = log_.sparse_segments(0);
      if (chosen.empty()) return;
      for (Location& at : batches_) {
        if (!std::ranges::binary_search(chosen, at.epoch)) continue;
        at = append(/*moved=*/true, &at);
        const bool can_restart = log_.active_live_bytes() <= rewritten_bytes_max(options());
        ASSERT_GE(log_.empty_segments() + (can_restart ? 1 : 0), 2u);
      }
    }
  }

  /// Until two segments are empty, and the active one has one batch and `dead_bytes` of marks.
  void pad_active(std::uint64_t dead_bytes) {
    while (log_.empty_segments() > 2) batches_.push_back(append(/*moved=*/false));
    while (log_.active_bytes_left() + dead_bytes > options().segment_bytes) mark();
  }
  /// Until so many segments are empty, and an eighth of the active one.
  void fill_reserve(std::uint32_t empty_segments) {
    while (log_.empty_segments() > empty_segments) batches_.push_back(append(/*moved=*/false));
    while (log_.active_bytes_left() > options().segment_bytes / 8)
      batches_.push_back(append(/*moved=*/false));
  }
  /// The disk gets just the space that the reserve lacks.
  void complete_reserve() {
    ++capacity_;
    log_.retry_steps();
    settle();
    ASSERT_FALSE(log_.reserve_is_short());
  }
  void trim_segments(Epoch first, Epoch last) {
    const auto goes = [&](const Location& at) { return at.epoch >= first && at.epoch <= last; };
    for (const Location& at : batches_) {
      if (goes(at)) log_.release(at, RecordKind::kBatch);
    }
    std::erase_if(batches_, goes);
    mark();
  }
  /// One look of the cleaner.
  void look() {
    clean();
    if (log_.leave_sparse_active()) mark();
    settle();
  }

  const SealedBatch batch_{{.group = GroupId(1),
                            .term = Term(1),
                            .first_index = Index(1),
                            .entries = {std::string(2 * kBlockBytes - 250, 'x')}}};
  DirtyBuffer buffer_{options().chunk_bytes_max};
  SegmentLog log_{options(), StreamEnd{}};
  std::vector<Location> batches_;
  std::uint32_t capacity_ = kSegments, allocated_ = 0, unlinked_ = 0;
  bool can_rename_ = true;
  bool unlinks_free_blocks_ = false;
  bool has_blocks_ = true;  // for a small new file
  std::string new_file_;    // that has no blocks yet
};

TEST_F(FullDiskTest, S36_DenseSegmentsStay) { EXPECT_TRUE(log_.sparse_segments(100).empty()); }

TEST_F(FullDiskTest, S36_ATrimOfHalfOfEachSegmentMakesTheReserveWhole) {
  trim(1, 2);
  clean();
  EXPECT_FALSE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_SoDoesATrimOfAnEighth) {
  trim(1, 8);
  clean();
  EXPECT_FALSE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_SegmentsBehindADenseOneBecomeSparesAndNotFreeBlocks) {
  std::erase_if(batches_, [](const Location& at) { return at.epoch == Epoch(1); });
  trim(1, 4);
  clean();
  EXPECT_FALSE(log_.reserve_is_short());
  EXPECT_EQ(log_.oldest_epoch(), Epoch(1));
}

TEST_F(FullDiskTest, S36_AfterCleaningTheDiskIsFullAgainWithTheFirstSegmentThatIsNotReplaced) {
  std::erase_if(batches_, [](const Location& at) { return at.epoch == Epoch(1); });
  trim(1, 4);
  clean();
  ASSERT_FALSE(log_.reserve_is_short());
  while (log_.empty_segments() >= kReserve) append(/*moved=*/false);
  EXPECT_TRUE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_AlsoWhileNoSpareIsTriedBecauseAStubFoundNoSpace) {
  complete_reserve();
  has_blocks_ = false;
  trim_segments(Epoch(2), Epoch(6));
  ASSERT_TRUE(log_.out_of_space());
  ASSERT_FALSE(log_.reserve_is_short());
  while (log_.empty_segments() >= kReserve) append(/*moved=*/false);
  EXPECT_TRUE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_AfterCleaningTheDiskIsAskedAgainAtOnce) {
  trim_segments(Epoch(2), Epoch(2));
  ASSERT_FALSE(log_.reserve_is_short());
  ++capacity_;
  const Epoch prepared = log_.segments().back().epoch;
  while (append(/*moved=*/false).epoch < prepared) {
  }
  EXPECT_FALSE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, TheMoreSpaceIsFreeTheMoreDeadRecordsStay) {
  complete_reserve();
  trim(1, 2);
  const std::uint64_t segment = options().segment_bytes;
  const std::size_t without_room = log_.sparse_segments(85, 0).size();
  const std::size_t with_some_room = log_.sparse_segments(85, 10 * segment).size();
  EXPECT_GT(with_some_room, 0u);
  EXPECT_LT(with_some_room, without_room);
  EXPECT_TRUE(log_.sparse_segments(85, 1000 * segment).empty());
  trim(1, 2);
  EXPECT_FALSE(log_.sparse_segments(85, 1000 * segment).empty()) << "far more is dead than alive";
}

TEST_F(FullDiskTest, S36_AStreamWithRoomCleansWhileAnotherOneIsFull) {
  complete_reserve();
  trim(1, 10);
  EXPECT_TRUE(log_.sparse_segments(85).empty());
  log_.set_other_is_full(true);
  EXPECT_FALSE(log_.sparse_segments(85).empty());
}

TEST_F(FullDiskTest, S36_AndGivesUpEachDeadSegmentAlthoughNoBlockIsFree) {
  complete_reserve();
  trim_segments(Epoch(2), Epoch(2));
  ASSERT_TRUE(log_.has_chunks(Epoch(2)));
  has_blocks_ = false;
  unlinks_free_blocks_ = true;
  log_.set_other_is_full(true);
  settle();
  EXPECT_FALSE(log_.has_chunks(Epoch(2)));
}

TEST_F(FullDiskTest, S36_NoPassBeginsBeforeTheSegmentsOfTheLastOneAreFree) {
  trim(1, 2);
  ASSERT_FALSE(log_.sparse_segments(100).empty());
  for (const Location& at : batches_) {
    if (at.epoch == Epoch(2)) log_.release(at, RecordKind::kBatch);
  }
  EXPECT_TRUE(log_.sparse_segments(100).empty());
}

/// So a follower is left by version 0.3.0, or by a disk that reports its lack of space late.
TEST_F(FullDiskTest, S36_ATrimOfHalfAlsoHelpsIfEntriesHaveTakenTheRoomForMoves) {
  fill_reserve(2);
  trim(1, 2);
  for (int i = 0; i < 5; ++i) look();
  EXPECT_FALSE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_AndIfAStartHasLeftOneEmptySegment) {
  while (log_.empty_segments() > 1) batches_.push_back(append(/*moved=*/false));
  trim(1, 2);
  for (int i = 0; i < 5; ++i) look();
  EXPECT_FALSE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_SuchALargeMoveNeedsASegmentThatIsSureToComeBack) {
  fill_reserve(2);
  std::erase_if(batches_, [](const Location& at) { return at.epoch != Epoch(3); });
  trim(1, 2);
  has_blocks_ = false;
  for (int i = 0; i < 3; ++i) look();
  EXPECT_EQ(log_.empty_segments(), 2u);
}

TEST_F(FullDiskTest, S36_WhichADamagedOneIsNot) {
  fill_reserve(2);
  trim(1, 2);
  for (const Location& at : batches_) {
    if (at.epoch != batches_.back().epoch) log_.condemn(at.epoch);
  }
  for (int i = 0; i < 3; ++i) {
    (void)log_.leave_sparse_active();
    for (const Epoch epoch : log_.sparse_segments(100))
      EXPECT_FALSE(log_.segments().find(epoch)->damaged);
  }
}

TEST_F(FullDiskTest, S36_NoMoveTakesTheRoomOfTheNextStart) {
  fill_reserve(2);
  trim(1, 8);
  EXPECT_TRUE(log_.sparse_segments(100).empty());
  trim(3, 4);
  clean();
  EXPECT_FALSE(log_.reserve_is_short());
}

TEST_F(FullDiskTest, S36_TheRoomOfSmallWritesComesBack) {
  const Epoch filled = log_.segments().back().epoch;
  while (log_.empty_segments() > 2) mark();
  while (log_.segments().back().epoch < filled + 10) {
    mark();
    clean();
    if (log_.leave_sparse_active()) mark();
    ASSERT_GE(log_.empty_segments(), 2u);
  }
}

TEST_F(FullDiskTest, S36_TheActiveSegmentIsLeftOnlyWhenItsStubHasBlocks) {
  pad_active(options().segment_bytes * 2 / 3);
  const Epoch padded = batches_.back().epoch;
  has_blocks_ = false;
  for (int i = 0; i < 5; ++i) look();
  ASSERT_EQ(log_.empty_segments(), 2u);
  EXPECT_TRUE(log_.writes_to(padded));

  has_blocks_ = true;
  log_.retry_steps();
  look();
  has_blocks_ = false;  // another program has taken the rest
  for (int i = 0; i < 5; ++i) look();
  EXPECT_FALSE(log_.has_chunks(padded));
  EXPECT_EQ(log_.empty_segments(), 2u);
}

TEST_F(FullDiskTest, S36_SoIsTheLastQuarterOfTheRoomForMoves) {
  while (log_.empty_segments() > 2) append(/*moved=*/false);
  while (log_.active_bytes_left() > options().segment_bytes / 8) append(/*moved=*/false);
  std::erase_if(batches_, [](const Location& at) { return at.epoch != Epoch(3); });
  trim(7, 8);
  has_blocks_ = false;
  look();
  ASSERT_EQ(log_.empty_segments(), 2u);
  EXPECT_TRUE(log_.has_records(Epoch(3)));

  has_blocks_ = true;
  log_.retry_steps();
  look();
  has_blocks_ = false;
  look();
  EXPECT_FALSE(log_.has_chunks(Epoch(3)));
  EXPECT_EQ(log_.empty_segments(), 2u);
}

TEST_F(FullDiskTest, S36_ASegmentThatMustStayForItsCutIsNotCleaned) {
  const Epoch cutting = append(/*moved=*/false).epoch;
  log_.cuts_again(cutting.prev());
  while (log_.writes_to(cutting)) mark();
  EXPECT_TRUE(log_.sparse_segments(100).empty());
}

TEST_F(FullDiskTest, S36_NoPassCountsOnTheRestOfASegmentThatIsLeft) {
  pad_active(options().segment_bytes * 9 / 16);
  look();
  ASSERT_FALSE(log_.leave_sparse_active()) << "the next segment is not prepared yet";
  std::erase_if(batches_, [](const Location& at) { return at.epoch != Epoch(1); });
  for (std::size_t i = 0; i < batches_.size(); i += 8)
    log_.release(batches_[i], RecordKind::kBatch);
  EXPECT_TRUE(log_.sparse_segments(100).empty()) << "a start could not write so much again";
}

TEST_F(FullDiskTest, S36_ATrimUnlinksItsSegmentsWhereRenamesFindNoSpace) {
  can_rename_ = false;
  while (log_.active_bytes_left() >= options().chunk_bytes_max + 2 * kBlockBytes) mark();
  for (const Location& at : batches_) log_.release(at, RecordKind::kBatch);
  batches_.clear();
  open();
  (void)log_.append_batch(batch_.view());
  (void)log_.append_batch(batch_.view());
  const ChunkSeq last = log_.close_chunk().seq;
  EXPECT_FALSE(log_.open_chunk(buffer_.span(), 1));
  settle();
  ASSERT_FALSE(log_.can_use_spares());
  log_.on_written(last);
  log_.on_durable(last);
  settle();
  EXPECT_EQ(unlinked_, kSegments - kReserve);
}

TEST(StartOnAFullDisk, S36_ItFreesTheSegmentOfAnInterruptedPassIfTheReserveIsNearlyUsedUp) {
  Options options;
  options.reserve_segments = 4;
  const auto frees = [&](std::size_t spares, std::uint64_t percent) {
    Verdict verdict;
    verdict.end.spares.resize(spares);
    verdict.end.segments.push_back({.epoch = Epoch(1),
                                    .live_batches = 1,
                                    .live_bytes = options.segment_bytes / 100 * percent});
    verdict.live.push_back({Epoch(1), ChunkSeq(1), ChunkSeq(9)});
    shorten(options, verdict);
    return verdict.end.rewrite_from == Epoch(1);
  };
  EXPECT_TRUE(frees(1, 80));
  EXPECT_TRUE(frees(2, 35));
  EXPECT_FALSE(frees(2, 95));
  EXPECT_FALSE(frees(3, 35));
}

TEST(StartOnAFullDisk, S36_WhatItWritesAgainFitsIntoOneSegment) {
  for (const std::uint32_t blocks : {3u, 6u, 18u, 64u}) {
    Options options = small_options();
    options.segment_bytes = 256 * kBlockBytes;
    options.chunk_bytes_max = blocks * kBlockBytes;
    SegmentLog log(options, StreamEnd{});
    while (log.next_step()) log.step_done();
    DirtyBuffer buffer(options.chunk_bytes_max);
    // No two of these share a chunk, and each has nearly a block of padding.
    const std::vector<std::byte> record((blocks + 1) / 2 * kBlockBytes);
    const std::uint64_t each_bytes = record.size() + kDescriptorBytes;
    for (std::uint64_t sum = each_bytes; sum <= rewritten_bytes_max(options); sum += each_bytes) {
      ASSERT_TRUE(log.open_chunk(buffer.span())) << blocks;
      ASSERT_EQ(log.append_producers(GroupId(0), record)->epoch, Epoch(1)) << blocks;
      (void)log.close_chunk();
    }
  }
}

TEST(StubFile, S36_ItTakesTheBlocksOfAHalfMadeSpareBeforeThatOneIsBegunAgain) {
  Options options = small_options();
  options.reserve_segments = 2;
  FilePlan files(options, {ChunkSeq{}, 0, Epoch(1)}, {});
  files.prepare(Epoch(1));
  std::string owner;  // of the last blocks
  bool is_full = false;
  const auto settle = [&] {
    while (const auto step = files.next_step()) {
      if (step->kind == Kind::kUnlink && step->name == owner) owner.clear();
      if (is_full && step->kind == Kind::kZeroFill) owner = step->name;
      const bool writes = step->kind == Kind::kZeroFill || step->kind == Kind::kWriteHeader;
      writes && !owner.empty() ? (void)files.step_failed_no_space() : (void)files.step_done();
    }
  };
  settle();
  is_full = true;
  files.take_over(Epoch{}, ChunkSeq(1));
  settle();
  ASSERT_TRUE(files.out_of_space());
  files.want_stub_file();
  settle();
  EXPECT_TRUE(files.has_stub_file());
}

}  // namespace
}  // namespace sluice::segments::test
