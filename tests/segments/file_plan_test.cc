#include "segments/file_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "segments/manifest.h"
#include "segments/segment_header.h"
#include "tests/segments/samples.h"

namespace sluice::segments::test {
namespace {

using Kind = FileStep::Kind;

std::string text(const FileStep& step) {
  switch (step.kind) {
    case Kind::kCreate:
      return "create " + step.name;
    case Kind::kAllocate:
      return "allocate " + step.name + " " + std::to_string(step.size_bytes);
    case Kind::kZeroFill:
      return "zero " + step.name + " " + std::to_string(step.offset) + "+" +
             std::to_string(step.size_bytes);
    case Kind::kSyncFile:
      return "sync " + step.name;
    case Kind::kWriteHeader:
      return "header " + step.name;
    case Kind::kWriteManifest:
      return "list " + step.name;
    case Kind::kRename:
      return "rename " + step.name + " " + step.new_name;
    case Kind::kExchange:
      return "exchange " + step.name + " " + step.new_name;
    case Kind::kSyncDirectory:
      return "sync .";
    case Kind::kUnlink:
      return "unlink " + step.name;
  }
  return "?";
}

using Steps = std::vector<std::string>;

class FilePlanTest : public testing::Test {
 protected:
  FilePlan plan(FilePlan::Found found = {}) {
    return {options_, StreamBase{ChunkSeq{}, 0, Epoch(1)}, std::move(found)};
  }

  /// All steps that are due, done; "!" where a segment is prepared, "=" where all is synced, "-"
  /// where a stub was left.
  static Steps all(FilePlan& plan) {
    Steps steps;
    while (const auto step = plan.next_step()) {
      steps.push_back(text(*step));
      switch (plan.step_done()) {
        case FilePlan::Event::kPrepared:
          steps.push_back("!");
          break;
        case FilePlan::Event::kSynced:
          steps.push_back("=");
          break;
        case FilePlan::Event::kTakenOver:
          steps.push_back("+");
          break;
        case FilePlan::Event::kStubLeft:
          steps.push_back("-");
          break;
        case FilePlan::Event::kNone:
          break;
      }
    }
    return steps;
  }

  static void take_over(FilePlan& plan) {
    plan.take_over(Epoch{}, ChunkSeq{});
    (void)all(plan);
  }

  Options options_ = small_options();
};

// S33, S34: the order is the whole safety of a rollover.
TEST_F(FilePlanTest, S33_S34_APreparedSegmentIsWholeSyncedAndNamedForGood) {
  FilePlan files = plan();
  EXPECT_EQ(all(files), Steps{});
  files.prepare(Epoch(1));
  EXPECT_EQ(all(files),
            (Steps{"create spare-1.tmp", "allocate spare-1.tmp 49152", "zero spare-1.tmp 0+49152",
                   "sync spare-1.tmp", "rename spare-1.tmp spare-1", "header spare-1",
                   "sync spare-1", "rename spare-1 0000000000000001.segment", "sync .", "!"}));
}

TEST_F(FilePlanTest, ZerosAreWrittenInPiecesOfAMebibyte) {
  options_.segment_bytes = (2u << 20) + kBlockBytes;
  FilePlan files = plan();
  files.prepare(Epoch(1));
  const Steps steps = all(files);
  EXPECT_EQ(steps[2], "zero spare-1.tmp 0+1048576");
  EXPECT_EQ(steps[3], "zero spare-1.tmp 1048576+1048576");
  EXPECT_EQ(steps[4], "zero spare-1.tmp 2097152+4096");
  EXPECT_EQ(steps[5], "sync spare-1.tmp");
}

TEST_F(FilePlanTest, ZerosThatAreNotWaitedForAreLeftOutOfOneSpare) {
  options_.segment_bytes = 3u << 20;
  FilePlan files = plan();
  EXPECT_FALSE(files.skip_zeros());
  files.prepare(Epoch(1));
  (void)files.next_step();
  EXPECT_FALSE(files.skip_zeros());
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "allocate spare-1.tmp 3145728");
  EXPECT_FALSE(files.skip_zeros())
      << "nothing is allocated yet: what is not zeroed may not even be there";
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "zero spare-1.tmp 0+1048576");
  EXPECT_TRUE(files.skip_zeros());
  (void)files.step_done();
  EXPECT_EQ(all(files),
            (Steps{"sync spare-1.tmp", "rename spare-1.tmp spare-1", "header spare-1",
                   "sync spare-1", "rename spare-1 0000000000000001.segment", "sync .", "!"}));
  files.prepare(Epoch(2));
  files.hurry();
  EXPECT_EQ(all(files)[4], "zero spare-2.tmp 2097152+1048576") << "the next one gets them all";
}

TEST_F(FilePlanTest, TheHeaderNamesEpochAndBase) {
  const StreamBase base{ChunkSeq(17), 4711, Epoch(9)};
  FilePlan files(options_, base, {});
  files.prepare(Epoch(9));
  while (files.next_step()->kind != Kind::kWriteHeader) (void)files.step_done();
  std::vector<std::byte> file(options_.segment_bytes);
  std::ranges::copy(files.header_bytes(), file.begin());
  EXPECT_EQ(read_segment_header(file, options_, Epoch(9), file.size()), base);
  EXPECT_EQ(read_segment_header(file, options_, Epoch(8), file.size()).error(), Errc::kDamaged);
}

TEST_F(FilePlanTest, AStartCleansUpThenSyncsThenPrepares) {
  FilePlan files = plan({.rubbish = {"spare-9.tmp", "spare-4"},
                         .spares = {"spare-2"},
                         .to_sync = {Epoch(5), Epoch(6)},
                         .any = true});
  files.prepare(Epoch(7));
  EXPECT_EQ(all(files),
            (Steps{"list manifest.a", "list manifest.b", "sync .", "unlink spare-4",
                   "unlink spare-9.tmp", "sync .", "sync 0000000000000005.segment",
                   "sync 0000000000000006.segment", "=", "header spare-2", "sync spare-2",
                   "rename spare-2 0000000000000007.segment", "sync .", "!"}));
  // The unlinks may be undone by a crash until the directory is synced: their names are not reused.
  files.prepare(Epoch(8));
  files.hurry();
  EXPECT_EQ(all(files).front(), "create spare-10.tmp");
}

// Each segment is named by the manifest before it is used, and none that the manifest names is
// removed.
TEST_F(FilePlanTest, AStartListsWhatItFoundThenItsOwnSegments) {
  const Manifest found{.counter = 7, .first = Epoch(3), .last = Epoch(5)};
  const Manifest wanted{.counter = 7, .first = Epoch(3), .last = Epoch(4)};
  FilePlan files(options_, {ChunkSeq(9), 1, Epoch(6)},
                 {.rubbish = {"0000000000000005.segment"},
                  .spares = {"spare-1", "spare-2", "spare-3"},
                  .any = true,
                  .manifest = found,
                  .wanted = wanted});
  files.prepare(Epoch(6));
  files.hurry();  // for this one alone
  EXPECT_EQ(all(files),
            (Steps{"list manifest.a", "list manifest.b", "sync .",
                   "unlink 0000000000000005.segment", "sync .", "header spare-1", "sync spare-1",
                   "rename spare-1 0000000000000006.segment", "sync .", "!"}));
  files.prepare(Epoch(7));
  EXPECT_EQ(all(files), Steps{}) << "the start would wait for it";
  files.take_over(Epoch(4), ChunkSeq(10));
  (void)files.next_step();
  const auto manifest = read_manifest(files.header_bytes(), options_);
  ASSERT_TRUE(manifest);
  EXPECT_EQ(*manifest, (Manifest{9, Epoch(4), Epoch(6), Epoch(6), ChunkSeq(10)}));
  (void)files.step_done();
  EXPECT_EQ(all(files), (Steps{"list manifest.b", "+", "header spare-2", "sync spare-2",
                               "rename spare-2 0000000000000007.segment", "sync .",
                               "list manifest.a", "list manifest.b", "!"}));
}

// S33
TEST_F(FilePlanTest, S33_NamesThatWereFoundAreSyncedBeforeANewOneIsMade) {
  FilePlan files = plan({.rubbish = {}, .spares = {"spare-2"}, .to_sync = {}, .any = true});
  files.prepare(Epoch(7));
  EXPECT_EQ(all(files),
            (Steps{"list manifest.a", "list manifest.b", "sync .", "header spare-2", "sync spare-2",
                   "rename spare-2 0000000000000007.segment", "sync .", "!"}));
}

TEST_F(FilePlanTest, RetiredSegmentsBecomeSparesUpToABound) {
  options_.spare_segments_max = 2;  // with the prepared one
  FilePlan files = plan();
  files.retire({.epoch = Epoch(3), .file_bytes = options_.segment_bytes});
  files.retire({.epoch = Epoch(4), .file_bytes = options_.segment_bytes});
  EXPECT_EQ(all(files), (Steps{"rename 0000000000000003.segment spare-1", "sync .",
                               "unlink 0000000000000004.segment", "sync ."}));
}

TEST_F(FilePlanTest, ALargeLogKeepsTheSparesThatOneTrimOfItsRetentionFrees) {
  options_.spare_segments_max = 2;  // with the prepared one
  FilePlan files = plan();
  for (std::uint64_t epoch = 3; epoch < 23; ++epoch) {
    files.retire({.epoch = Epoch(epoch), .file_bytes = options_.segment_bytes});
  }
  files.note_log_size(40);
  (void)all(files);
  EXPECT_EQ(files.spare_count(), 1u + 40 / 4);
}

TEST_F(FilePlanTest, TheFilesOfALargeTrimWaitForTheirTurnAndAreReusedMeanwhile) {
  FilePlan files = plan({.spares = {"spare-1", "spare-2"}});
  files.allow_unlinks(0);
  for (std::uint64_t epoch = 3; epoch < 23; ++epoch) {
    files.retire({.epoch = Epoch(epoch), .file_bytes = options_.segment_bytes});
  }
  const auto is_unlink = [](const std::string& step) { return step.starts_with("unlink"); };
  EXPECT_EQ(std::ranges::count_if(all(files), is_unlink), 0);
  EXPECT_EQ(files.retiring_count(), 20u);
  EXPECT_EQ(files.reusable_count(), 20u);

  files.allow_unlinks(1);
  EXPECT_EQ(std::ranges::count_if(all(files), is_unlink), 1);
  EXPECT_EQ(files.retiring_count(), 19u);

  for (std::uint64_t epoch = 30; epoch < 35; ++epoch) {
    files.prepare(Epoch(epoch));
    files.hurry();
    const auto makes = [](const std::string& step) { return step.starts_with("create"); };
    EXPECT_EQ(std::ranges::count_if(all(files), makes), 0);
  }
  EXPECT_EQ(files.retiring_count(), 15u) << "five segments came from two spares and these files";
}

TEST_F(FilePlanTest, AFileOfAnotherSizeIsNotReused) {
  FilePlan files = plan();
  files.retire({.epoch = Epoch(3), .file_bytes = options_.segment_bytes - kBlockBytes});
  EXPECT_EQ(all(files).front(), "unlink 0000000000000003.segment");
}

// Otherwise the next manifest but one would name it again. The spare keeps its number, so that no
// other segment gets it while the old chunks are in the file.
TEST_F(FilePlanTest, ASegmentThatDoesNotCountLosesItsNameBeforeAnotherOneIsPrepared) {
  FilePlan files = plan({.spares = {"spare-1"}, .unused = {Epoch(5)}, .any = true});
  files.prepare(Epoch(8));
  const Steps steps = all(files);
  const auto renamed = std::ranges::find(steps, "rename 0000000000000005.segment spare-5");
  ASSERT_NE(renamed, steps.end());
  EXPECT_LT(renamed, std::ranges::find(steps, "header spare-1"));
}

// Its blocks are allocated already. On a full disk, another program would take them.
TEST_F(FilePlanTest, AStartGoesOnWithAnUnfinishedSpare) {
  FilePlan files = plan({.unfinished = "spare-7.tmp", .any = true});
  files.prepare(Epoch(8));
  const Steps steps = all(files);
  EXPECT_EQ(std::ranges::count(steps, "allocate spare-7.tmp 49152"), 1);
  EXPECT_EQ(std::ranges::count(steps, "rename spare-7 0000000000000008.segment"), 1);
}

TEST_F(FilePlanTest, AnUnfinishedSpareThatTheReserveDoesNotNeedIsUnlinked) {
  FilePlan files =
      plan({.spares = {"spare-1", "spare-2"}, .unfinished = "spare-7.tmp", .any = true});
  files.prepare(Epoch(8));
  EXPECT_EQ(std::ranges::count(all(files), "unlink spare-7.tmp"), 0) << "not before it has begun";
  files.take_over(Epoch{}, ChunkSeq{});
  EXPECT_EQ(std::ranges::count(all(files), "unlink spare-7.tmp"), 1);
}

TEST_F(FilePlanTest, ARetiredSegmentIsReusedRatherThanANewOneMade) {
  FilePlan files = plan();
  files.retire({.epoch = Epoch(3), .file_bytes = options_.segment_bytes});
  files.prepare(Epoch(8));
  EXPECT_EQ(all(files),
            (Steps{"rename 0000000000000003.segment spare-1", "sync .", "header spare-1",
                   "sync spare-1", "rename spare-1 0000000000000008.segment", "sync .", "!"}));
}

// S36
TEST_F(FilePlanTest, S36_AFullDiskStopsMakingAndGoesOnWhereItStopped) {
  options_.segment_bytes = 3u << 20;
  FilePlan files = plan();
  files.prepare(Epoch(1));
  EXPECT_EQ(text(*files.next_step()), "create spare-1.tmp");
  files.step_failed_no_space();
  EXPECT_TRUE(files.out_of_space());
  EXPECT_FALSE(files.next_step());
  files.retry_steps();
  EXPECT_EQ(text(*files.next_step()), "create spare-1.tmp");
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "allocate spare-1.tmp 3145728");
  files.step_failed_no_space();
  // The filesystem may have kept what it could allocate: the last of the disk.
  EXPECT_EQ(all(files), (Steps{"sync .", "unlink spare-1.tmp", "sync ."}));
  files.retry_steps();
  EXPECT_EQ(text(*files.next_step()), "create spare-2.tmp");
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "allocate spare-2.tmp 3145728");
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "zero spare-2.tmp 0+1048576");
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "zero spare-2.tmp 1048576+1048576");
  files.step_failed_no_space();
  EXPECT_FALSE(files.next_step());
  files.retry_steps();
  EXPECT_EQ(text(*files.next_step()), "zero spare-2.tmp 1048576+1048576");
  (void)files.step_done();
  EXPECT_EQ(all(files).back(), "!");
}

TEST_F(FilePlanTest, S36_ZerosThatFoundNoSpaceAreNotLeftOut) {
  options_.segment_bytes = 2u << 20;
  FilePlan files = plan();
  files.prepare(Epoch(1));
  while (files.next_step()->kind != Kind::kZeroFill) (void)files.step_done();
  EXPECT_TRUE(files.skip_zeros());
  files.step_failed_no_space();
  files.retry_steps();
  EXPECT_EQ(text(*files.next_step()), "zero spare-1.tmp 0+1048576");
  EXPECT_FALSE(files.skip_zeros()) << "also when there is some space again";
  (void)files.step_done();
  EXPECT_FALSE(files.skip_zeros());
  EXPECT_EQ(text(*files.next_step()), "zero spare-1.tmp 1048576+1048576");
}

// S36: trimming must help even when not a byte is left.
TEST_F(FilePlanTest, S36_OnAFullDiskARetiredSegmentStillBecomesTheNextOne) {
  FilePlan files = plan();
  files.prepare(Epoch(8));
  (void)files.next_step();
  files.step_failed_no_space();
  EXPECT_FALSE(files.next_step());
  files.retire({.epoch = Epoch(3), .file_bytes = options_.segment_bytes});
  EXPECT_EQ(all(files),
            (Steps{"rename 0000000000000003.segment spare-2", "sync .", "header spare-2",
                   "sync spare-2", "rename spare-2 0000000000000008.segment", "sync .", "!"}));
}

TEST_F(FilePlanTest, S36_OnAFullDiskASpareBecomesASegmentOnlyWhenAChunkWaitsForIt) {
  options_.reserve_segments = 2;
  FilePlan files = plan({.rubbish = {}, .spares = {"spare-1"}, .to_sync = {}, .any = false});
  take_over(files);
  files.prepare(Epoch(1));
  EXPECT_EQ(text(*files.next_step()), "create spare-2.tmp");
  files.step_failed_no_space();
  EXPECT_FALSE(files.next_step()) << "the next start could not use a segment that has its epoch";
  files.hurry();
  EXPECT_EQ(text(*files.next_step()), "header spare-1");
  (void)files.step_done();
  EXPECT_EQ(all(files).back(), "!");
}

// Else nobody would know for a second that the disk is full again, and entries would take the
// reserve.
TEST_F(FilePlanTest, S36_WhereTheReserveWasWholeAgainTheDiskIsAskedAtOnce) {
  FilePlan files = plan();
  take_over(files);
  files.prepare(Epoch(1));
  EXPECT_EQ(text(*files.next_step()), "create spare-1.tmp");
  files.step_failed_no_space();
  files.retire({.epoch = Epoch(3), .file_bytes = options_.segment_bytes});
  EXPECT_EQ(all(files).back(), "!");
  files.prepare(Epoch(2));  // the log went on into segment 1
  const auto step = files.next_step();
  ASSERT_TRUE(step);
  EXPECT_EQ(text(*step), "create spare-1.tmp");
}

class StubPlanTest : public FilePlanTest {
 protected:
  void leave_stub(bool damaged) {
    take_over(files_);
    SegmentInfo segment{.epoch = Epoch(3), .first_seq = ChunkSeq(5), .last_seq = ChunkSeq(9)};
    segment.file_bytes = options_.segment_bytes;
    segment.damaged = damaged;
    const StubRecord record(5, 99, 3);
    files_.leave_stub(segment, ChunkSeq(9), Epoch(1), std::as_bytes(std::span(&record, 1)),
                      /*keeps_file=*/true);
  }

  static std::string list(std::size_t copy) { return "list " + std::string(kManifestNames[copy]); }

  FilePlan files_ = plan();
  const std::string segment_ = SegmentLog::segment_name(Epoch(3));
};

TEST_F(StubPlanTest, TheReplacedFileBecomesASpare) {
  leave_stub(/*damaged=*/false);
  EXPECT_EQ(all(files_), (Steps{"create spare-1", list(0), list(1), "header spare-1",
                                "sync spare-1", "exchange spare-1 " + segment_, "sync .", "-"}));
  files_.prepare(Epoch(4));
  EXPECT_EQ(text(*files_.next_step()), "header spare-1");
}

TEST_F(StubPlanTest, ADamagedFileDoesNot) {
  leave_stub(/*damaged=*/true);
  EXPECT_EQ(all(files_).at(5), "rename spare-1.tmp " + segment_);
  EXPECT_EQ(files_.spare_count(), 0u);
}

TEST_F(StubPlanTest, AFilesystemThatCannotExchangeNamesGetsARename) {
  leave_stub(/*damaged=*/false);
  while (files_.next_step()->kind != Kind::kExchange) (void)files_.step_done();
  files_.exchange_failed();
  EXPECT_EQ(all(files_), (Steps{"rename spare-1 " + segment_, "sync .", "-"}));
  EXPECT_EQ(files_.spare_count(), 0u);
}

TEST_F(StubPlanTest, S28_TheManifestMarksTheMovedRecordsBeforeTheirSegmentGoes) {
  leave_stub(/*damaged=*/false);
  files_.note_durable(ChunkSeq(15));
  std::vector<ChunkSeq> marks;
  for (auto step = files_.next_step(); step->kind != Kind::kExchange; step = files_.next_step()) {
    if (step->kind == Kind::kWriteManifest) {
      marks.push_back(read_manifest(files_.header_bytes(), options_)->durable_seq);
    }
    (void)files_.step_done();
  }
  EXPECT_EQ(marks, std::vector(2, ChunkSeq(15)));
}

TEST_F(StubPlanTest, S36_AManifestThatFindsNoSpaceEndsTheStubAndHoldsNothingUp) {
  leave_stub(/*damaged=*/false);
  while (files_.next_step()->kind != Kind::kWriteManifest) (void)files_.step_done();
  (void)files_.step_failed_no_space();
  EXPECT_FALSE(files_.stalled());
  EXPECT_EQ(all(files_), (Steps{"sync .", "unlink spare-1", "sync ."}));
}

TEST_F(FilePlanTest, S36_AManifestThatFindsNoSpaceLeavesTheFileThatWasMadeAhead) {
  options_.reserve_segments = 3;
  FilePlan files = plan({.spares = {"spare-1"}});
  files.take_over(Epoch{}, ChunkSeq{});
  files.want_stub_file();
  while (!files.has_stub_file()) {
    ASSERT_TRUE(files.next_step());
    (void)files.step_done();
  }
  const SegmentInfo segment{.epoch = Epoch(3), .first_seq = ChunkSeq(5), .last_seq = ChunkSeq(9)};
  const StubRecord record(5, 99, 3);
  files.leave_stub(segment, ChunkSeq(9), Epoch(1), std::as_bytes(std::span(&record, 1)));
  ASSERT_EQ(files.next_step()->kind, Kind::kWriteManifest);
  (void)files.step_failed_no_space();
  EXPECT_TRUE(files.has_stub_file());
  EXPECT_EQ(all(files), Steps{});
}

// What was allocated for a spare may be the last of the disk, and the stub would free much more.
TEST_F(FilePlanTest, S36_AStubThatFindsNoSpaceTakesThatOfAHalfMadeSpare) {
  FilePlan files = plan();
  take_over(files);
  files.prepare(Epoch(1));
  while (files.next_step()->kind != Kind::kZeroFill) (void)files.step_done();
  files.step_failed_no_space();
  const SegmentInfo segment{.epoch = Epoch(3), .first_seq = ChunkSeq(5), .last_seq = ChunkSeq(9)};
  const StubRecord record(5, 99, 3);
  files.leave_stub(segment, ChunkSeq(9), Epoch(1), std::as_bytes(std::span(&record, 1)));
  EXPECT_EQ(text(*files.next_step()), "create spare-2.tmp");
  do {
    (void)files.step_done();
  } while (text(*files.next_step()) != "header spare-2.tmp");
  EXPECT_TRUE(files.step_failed_no_space()) << "the next one may find some";
  EXPECT_FALSE(files.leaves_stub());
  EXPECT_EQ(all(files), (Steps{"sync .", "unlink spare-1.tmp", "unlink spare-2.tmp", "sync ."}));
}

TEST_F(FilePlanTest, S36_ASurplusSpareIsNotTheOneThatAStubMayTake) {
  options_.reserve_segments = 3;
  FilePlan files = plan({.spares = {"spare-1", "spare-2", "spare-3"}});
  take_over(files);
  ASSERT_EQ(files.surplus_spares(), 1u);
  files.set_other_is_full(true);
  const SegmentInfo segment{.epoch = Epoch(3), .first_seq = ChunkSeq(5), .last_seq = ChunkSeq(9)};
  const StubRecord record(5, 99, 3);
  for (const bool is_of_reserve : {false, true}) {
    files.leave_stub(segment, ChunkSeq(9), Epoch(1), std::as_bytes(std::span(&record, 1)));
    EXPECT_EQ(files.next_step()->kind, Kind::kCreate);
    EXPECT_TRUE(files.step_failed_no_space());
    EXPECT_EQ(files.keeps_room_for_stub(), is_of_reserve);
    (void)all(files);
  }
}

// All that trims free may lie between live batches of a quiet group: only stubs give it back.
TEST_F(FilePlanTest, S36_AStubThatFindsNoSpaceTakesThatOfOneSpare) {
  options_.reserve_segments = 4;
  FilePlan files = plan(
      {.rubbish = {}, .spares = {"spare-1", "spare-2", "spare-3"}, .to_sync = {}, .any = false});
  take_over(files);
  files.prepare(Epoch(9));
  EXPECT_EQ(text(*files.next_step()), "create spare-4.tmp");
  (void)files.step_failed_no_space();
  const auto leave_stub = [&] {
    const SegmentInfo segment{.epoch = Epoch(3), .first_seq = ChunkSeq(5), .last_seq = ChunkSeq(9)};
    const StubRecord record(5, 99, 3);
    files.leave_stub(segment, ChunkSeq(9), Epoch(1), std::as_bytes(std::span(&record, 1)));
    EXPECT_EQ(files.next_step()->kind, Kind::kCreate);
  };
  leave_stub();
  EXPECT_TRUE(files.step_failed_no_space());
  EXPECT_TRUE(files.keeps_room_for_stub());
  EXPECT_EQ(all(files), (Steps{"sync .", "unlink spare-1", "sync ."}));
  leave_stub();
  EXPECT_FALSE(files.step_failed_no_space()) << "somebody else took the space";
  EXPECT_EQ(files.spare_count(), 2u);
  leave_stub();
  (void)files.step_done();
  EXPECT_EQ(all(files).back(), "-");
  EXPECT_FALSE(files.keeps_room_for_stub());
  leave_stub();
  EXPECT_TRUE(files.step_failed_no_space()) << "the one before gave some back";
  (void)all(files);
  leave_stub();
  (void)files.step_done();
  (void)all(files);
  leave_stub();
  EXPECT_FALSE(files.step_failed_no_space()) << "the last spare is for the next start";
  EXPECT_EQ(files.spare_count(), 1u);
}

TEST_F(FilePlanTest, S36_SparesBeyondTheReserveAreGivenBack) {
  options_.reserve_segments = 2;
  FilePlan files = plan(
      {.rubbish = {}, .spares = {"spare-1", "spare-2", "spare-3"}, .to_sync = {}, .any = false});
  files.give_back_spares();
  EXPECT_EQ(all(files), (Steps{"sync .", "unlink spare-2", "unlink spare-3", "sync ."}));
  EXPECT_EQ(files.spare_count(), 1u) << "one segment counts as prepared";
}

TEST_F(FilePlanTest, S36_TheReserveIsMadeAsSoonAsThereIsSpace) {
  options_.reserve_segments = 3;
  FilePlan files = plan();
  files.prepare(Epoch(1));
  files.hurry();
  EXPECT_EQ(std::ranges::count(all(files), "!"), 1);
  EXPECT_EQ(files.spare_count(), 0u) << "a start does not wait for it";
  take_over(files);
  EXPECT_EQ(files.spare_count(), 2u) << "and the prepared segment";
}

// S35
TEST_F(FilePlanTest, S35_AFailedSyncOfZerosIsNotRepeatedWithoutWritingThemAgain) {
  FilePlan files = plan();
  files.prepare(Epoch(1));
  while (text(*files.next_step()) != "sync spare-1.tmp") {
    (void)files.skip_zeros();
    (void)files.step_done();
  }
  files.step_failed_no_space();
  files.retry_steps();
  EXPECT_EQ(text(*files.next_step()), "allocate spare-1.tmp 49152");
  (void)files.step_done();
  EXPECT_EQ(text(*files.next_step()), "zero spare-1.tmp 0+49152");
}

TEST_F(FilePlanTest, S35_AnyOtherFailedSyncIsFinal) {
  FilePlan files = plan({.rubbish = {}, .spares = {"spare-1"}, .to_sync = {}, .any = false});
  files.prepare(Epoch(1));
  while (text(*files.next_step()) != "sync .") (void)files.step_done();
  EXPECT_DEATH(files.step_failed_no_space(), "syncing");
}

}  // namespace
}  // namespace sluice::segments::test
