// Cleaning on a full disk: what moves into the reserve, and what comes back.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "segments/segment_log.h"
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
      if ((step->kind == Kind::kAllocate && allocated_ == kSegments) || (renames && !can_rename_)) {
        step->kind == Kind::kExchange ? log_.exchange_failed() : log_.step_failed_no_space();
        continue;
      }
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
        const bool can_restart = log_.active_live_bytes() <= options().segment_bytes / 4;
        ASSERT_GE(log_.empty_segments() + (can_restart ? 1 : 0), 2u);
      }
    }
  }

  /// Until two segments are empty, and the active one has one batch and `dead_bytes` of marks.
  void pad_active(std::uint64_t dead_bytes) {
    while (log_.empty_segments() > 2) batches_.push_back(append(/*moved=*/false));
    while (log_.active_bytes_left() + dead_bytes > options().segment_bytes) mark();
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
  std::uint32_t allocated_ = 0, unlinked_ = 0;
  bool can_rename_ = true;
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

TEST_F(FullDiskTest, S36_NoMoveTakesTheRoomOfTheNextStart) {
  while (log_.empty_segments() > 2) append(/*moved=*/false);
  while (log_.active_bytes_left() > options().segment_bytes / 4) append(/*moved=*/false);
  trim(1, 4);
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
  for (std::size_t i = 0; i < batches_.size(); i += 2)
    log_.release(batches_[i], RecordKind::kBatch);
  EXPECT_TRUE(log_.sparse_segments(100).empty()) << "a start could not write half of it again";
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

}  // namespace
}  // namespace sluice::segments::test
