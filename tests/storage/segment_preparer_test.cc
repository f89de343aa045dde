// engine/storage/segment_preparer: the zeros of the next segment go to the disk at the pace of the
// commits, so that no commit waits behind a whole segment of them. On a real disk, with nothing
// timed: what was granted is compared with what was written.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/io/uring_io_impl.h"
#include "tests/storage/stream_on_disk.h"

namespace sluice::storage::segment_preparer_test {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kSegmentBytes = 4u << 20;
constexpr std::uint64_t kTickNs = 10'000'000;
constexpr std::uint64_t kPieceBytes = 256u << 10;  // of zeros, at a time

template <typename SomeIo>
std::unique_ptr<SomeIo> make_io() {
  int error = 0;
  auto ring = io::Ring::make({}, error);
  EXPECT_TRUE(ring.has_value()) << error;
  return std::make_unique<SomeIo>(std::move(*ring));
}

/// Its clock moves only by `skipped_ns`, so no pace depends on the speed of the machine.
class IoWithStillClock : public io::UringIo {
 public:
  using UringIo::UringIo;
  [[nodiscard]] std::uint64_t now_ns() const override { return start_ns_ + skipped_ns; }
  std::uint64_t skipped_ns = 0;

 private:
  const std::uint64_t start_ns_ = UringIo::now_ns();
};

/// A filesystem without fallocate(2): each says so by another error.
class IoWithoutAllocate final : public IoWithStillClock {
 public:
  using IoWithStillClock::IoWithStillClock;
  void allocate(io::Completion& completion, io::Handle, std::uint64_t size_bytes) override {
    UringIo::allocate(completion, io::Handle::kNone, size_bytes);
  }
};

class SegmentPreparerTest : public testing::Test {
 protected:
  SegmentPreparerTest() : SegmentPreparerTest(make_io<IoWithStillClock>()) {}
  explicit SegmentPreparerTest(std::unique_ptr<IoWithStillClock> io) : stream_(std::move(io)) {}

  void SetUp() override {
    (void)stream_.start(StreamOnDisk::options(kSegmentBytes, 64u << 10));
    stream_.write_mark();
    settle();
  }

  /// Until no operation on files is under way.
  void settle() {
    commit().pump();
    while (commit().files().in_flight()) ASSERT_NO_FATAL_FAILURE(stream_.turn());
  }
  void tick() {
    static_cast<IoWithStillClock&>(stream_.io()).skipped_ns += kTickNs;
    commit().tick();
    settle();
  }
  /// Writes one chunk.
  void write_chunk() {
    while (commit().make_room(64) != GroupCommit::Room::kYes) {
      ASSERT_NO_FATAL_FAILURE(stream_.turn());
    }
    const auto at = commit().append_hard_state(GroupId(0), Term(++term_), NodeId(1));
    written_to_ = at.epoch;
    stream_.run_until(at.seq);
    settle();
  }
  [[nodiscard]] bool has_second_segment() const {
    return fs::exists(stream_.root() + "/" + segments::SegmentLog::segment_name(Epoch(2)));
  }
  /// Of the next segment: the first one got all of its own.
  [[nodiscard]] std::uint64_t zeros() { return commit().files().zeros_written() - kSegmentBytes; }

  [[nodiscard]] GroupCommit& commit() { return stream_.commit(); }

  StreamOnDisk stream_;
  std::uint64_t term_ = 0;
  Epoch written_to_;
};

TEST_F(SegmentPreparerTest, TheFirstSegmentIsMadeAtOnceAndTheSecondWaits) {
  EXPECT_FALSE(has_second_segment());
  EXPECT_EQ(zeros(), kPieceBytes);
}

TEST_F(SegmentPreparerTest, ZerosFollowTheCommitsAndAreReadyInTime) {
  while (!has_second_segment()) {
    const std::uint64_t written = commit().counters().bytes_written;
    ASSERT_LT(written, kSegmentBytes / 2 + kPieceBytes) << "half of the segment is used";
    EXPECT_LE(zeros(), 2 * written + kPieceBytes);
    EXPECT_GE(zeros() + kPieceBytes, 2 * written) << "not slower than granted either";
    write_chunk();
  }
}

TEST_F(SegmentPreparerTest, AnIdleNodePreparesTheNextSegment) {
  for (int tick = 0; tick < 2 + static_cast<int>(kSegmentBytes >> 20); ++tick) this->tick();
  EXPECT_TRUE(has_second_segment());
}

TEST_F(SegmentPreparerTest, EachTickGrantsZerosToANodeThatIsNeverIdleAndCommitsLittle) {
  for (std::uint64_t tick = 0; tick < 50; ++tick) {
    ASSERT_LT(commit().counters().bytes_written, kSegmentBytes / 4);
    write_chunk();
    this->tick();
  }
  EXPECT_TRUE(has_second_segment());
}

TEST_F(SegmentPreparerTest, ASegmentThatIsNeededBeforeItsZerosIsTakenWithoutThem) {
  write_chunk();
  EXPECT_FALSE(has_second_segment());
  commit().files().skip_zeros();
  settle();
  ASSERT_TRUE(has_second_segment());
  EXPECT_LT(zeros(), kSegmentBytes / 2);
  // The log goes on into it, and a later process finds there what was written.
  while (written_to_ < Epoch(2)) write_chunk();
  const ChunkSeq last = commit().log().last_seq();
  stream_.end();
  const group::Recovered found = stream_.start(StreamOnDisk::options(kSegmentBytes, 64u << 10));
  EXPECT_EQ(found.end.last_seq, last);
  EXPECT_EQ(found.groups.at(GroupId(0)).hard_state.term, Term(term_));
}

// S51: a leader whose log cannot go on gives up its leadership, so it has to count as blocked.
TEST_F(SegmentPreparerTest, S51_WithoutDescriptorsForTheNextSegmentTheDiskIsBlocked) {
  const std::vector<std::byte> record(32u << 10);
  const auto write_chunks = [&] {
    while (commit().make_room(record.size()) == GroupCommit::Room::kYes) {
      stream_.run_until(commit().append_producers(GroupId(0), record).seq);
      settle();
    }
  };
  rlimit old{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &old), 0);
  rlimit none = old;
  none.rlim_cur = 3;
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  for (int tick = 0; tick < 3; ++tick) {
    write_chunks();
    settle();
    commit().tick();
  }
  EXPECT_TRUE(commit().blocked());
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &old), 0);
  while (commit().make_room(record.size()) != GroupCommit::Room::kYes) {
    commit().tick();
    settle();
  }
  commit().tick();
  EXPECT_FALSE(commit().blocked());
}

class SegmentPreparerWithoutAllocateTest : public SegmentPreparerTest {
 protected:
  SegmentPreparerWithoutAllocateTest() : SegmentPreparerTest(make_io<IoWithoutAllocate>()) {}
};

TEST_F(SegmentPreparerWithoutAllocateTest, NoZeroIsLeftOut) {
  write_chunk();
  commit().files().skip_zeros();
  settle();
  EXPECT_FALSE(has_second_segment()) << "behind its end a short file has nothing to read as zeros";
  commit().files().hurry(true);
  settle();
  ASSERT_TRUE(has_second_segment());
  EXPECT_EQ(zeros(), kSegmentBytes);
  while (written_to_ < Epoch(2)) write_chunk();
}

/// A disk that has no space for zeros while it is `full`.
class IoWithFullDisk final : public IoWithStillClock {
 public:
  using IoWithStillClock::IoWithStillClock;
  bool refuses_segment_names = false;
  void rename(io::Completion& completion, const char* from, const char* to) override {
    if (!refuses_segment_names || !std::string_view(to).ends_with(".segment")) {
      return UringIo::rename(completion, from, to);
    }
    static constexpr std::byte kByte[1]{};
    UringIo::write(completion, static_cast<io::Handle>(device_.fd), kByte, 0, false);  // ENOSPC
  }
  void write(io::Completion& completion, io::Handle file, std::span<const std::byte> bytes,
             std::uint64_t offset, bool durable) override {
    // The header of a segment has its block already.
    const bool refused = (full && !durable && bytes.size() > new_bytes_max) ||
                         (durable && bytes.size() > overwrite_bytes_max);
    UringIo::write(completion, refused ? static_cast<io::Handle>(device_.fd) : file, bytes, offset,
                   durable);
  }
  io::FileTraits file_traits(const char* path) override {
    io::FileTraits traits = UringIo::file_traits(path);
    traits.copies_on_write = copies_on_write;
    return traits;
  }
  bool needs_metadata_space(const char*) override { return false; }
  void open(io::Completion& completion, const char* path, io::OpenFlags flags) override {
    if (!flags.create || creations_left-- > 0) return UringIo::open(completion, path, flags);
    creation_ = [=, this, &completion] { UringIo::open(completion, path, flags); };
  }
  void end_creation() {
    if (creation_) std::exchange(creation_, nullptr)();
  }
  SlowCalls slow_calls() const override { return calls; }
  std::optional<std::uint64_t> free_bytes(const char*) override { return free; }
  void allocate(io::Completion& completion, io::Handle file, std::uint64_t size_bytes) override {
    UringIo::allocate(completion, file, size_bytes);
    if (on_allocate) on_allocate();
  }

  std::optional<std::uint64_t> free;
  std::function<void()> on_allocate;
  int creations_left = 1'000'000;  // each further one waits for end_creation()
  SlowCalls calls;
  bool full = false, copies_on_write = false;
  std::size_t new_bytes_max = segments::kBlockBytes;  // of one write, while it is full
  std::size_t overwrite_bytes_max = ~std::size_t{0};

 private:
  struct Device {
    Device() = default;
    Device(const Device&) = delete;
    Device& operator=(const Device&) = delete;
    ~Device() { ::close(fd); }
    const int fd = ::open("/dev/full", O_WRONLY | O_CLOEXEC);
  };
  Device device_;
  std::function<void()> creation_;
};

class SegmentPreparerOnFullDiskTest : public SegmentPreparerTest {
 protected:
  SegmentPreparerOnFullDiskTest() : SegmentPreparerTest(make_io<IoWithFullDisk>()) {}
  IoWithFullDisk& disk_ = static_cast<IoWithFullDisk&>(stream_.io());
};

TEST_F(SegmentPreparerOnFullDiskTest, WhereZerosFoundNoSpaceTheyAreAllWritten) {
  write_chunk();
  disk_.full = true;
  commit().files().hurry(true);
  settle();
  commit().files().hurry(false);
  disk_.full = false;
  commit().tick();  // asks for space again
  settle();
  const std::uint64_t before = commit().files().zeros_written();
  commit().files().skip_zeros();
  settle();
  EXPECT_FALSE(has_second_segment())
      << "a commit into it may find no space, which ends the node (S36)";
  EXPECT_EQ(commit().files().zeros_written(), before);
  commit().files().hurry(true);
  settle();
  ASSERT_TRUE(has_second_segment());
  EXPECT_EQ(zeros(), kPieceBytes + kSegmentBytes)
      << "the first piece came before the disk was full";
}

// S36: what may be written when the disk is full.
class ReserveTest : public SegmentPreparerOnFullDiskTest {
 protected:
  explicit ReserveTest(std::uint32_t segments = 3) : segments_(segments) {}

  void SetUp() override {
    segments::Options options = StreamOnDisk::options(kSegmentBytes, 64u << 10);
    options.reserve_segments = segments_;
    (void)stream_.start(options);
    stream_.write_mark();
    commit().files().hurry(true);
    settle();
    ASSERT_EQ(commit().log().empty_segments(), segments_);
  }

  /// Writes chunks until there is no space for more. Returns their bytes.
  std::uint64_t fill(GroupCommit::Use use) {
    const std::uint64_t before = commit().counters().bytes_written;
    for (int waits = 0; waits < 100;) {
      switch (commit().make_room(record_.size(), use)) {
        case GroupCommit::Room::kYes:
          stream_.run_until(commit().append_producers(GroupId(0), record_).seq);
          break;
        case GroupCommit::Room::kLater:
          ++waits;
          settle();
          break;
        case GroupCommit::Room::kNoSpace:
          return commit().counters().bytes_written - before;
      }
    }
    ADD_FAILURE() << "neither room nor a full disk";
    return 0;
  }

  const std::vector<std::byte> record_ = std::vector<std::byte>(32u << 10);
  const std::uint32_t segments_;
};

TEST_F(ReserveTest, S36_TheDiskIsFullIfARenameFindsNoSpace) {
  using Use = GroupCommit::Use;
  disk_.refuses_segment_names = true;
  while (written_to_ < Epoch(2)) ASSERT_NO_FATAL_FAILURE(write_chunk());
  commit().files().hurry(true);
  settle();
  ASSERT_TRUE(commit().log().out_of_space());
  ASSERT_EQ(commit().log().empty_segments(), 3u);
  ASSERT_TRUE(commit().full());

  commit().log().retry_steps();
  commit().give_back_spares();
  EXPECT_TRUE(commit().full()) << "also while the disk is asked again";
  settle();

  EXPECT_EQ(fill(Use::kClients), 0u);
  EXPECT_GT(fill(Use::kFollowing), kSegmentBytes / 2);
  EXPECT_GT(fill(Use::kOwn), kSegmentBytes / 8) << "left for votes";
  EXPECT_TRUE(commit().blocked());

  disk_.refuses_segment_names = false;
  commit().log().retry_steps();
  settle();
  EXPECT_FALSE(commit().full());
  EXPECT_EQ(commit().make_room(record_.size(), Use::kClients), GroupCommit::Room::kYes);
  EXPECT_FALSE(commit().blocked());
}

TEST_F(ReserveTest, S36_EachUseLeavesWhatTheNextOneNeeds) {
  using Use = GroupCommit::Use;
  disk_.full = true;
  EXPECT_GT(fill(Use::kClients), kSegmentBytes / 2);
  EXPECT_TRUE(commit().full());
  EXPECT_FALSE(commit().blocked()) << "this node can still vote, and lead";
  const std::uint64_t following = fill(Use::kFollowing);
  EXPECT_GT(following, kSegmentBytes / 2);
  EXPECT_LT(following, kSegmentBytes);
  EXPECT_EQ(commit().log().empty_segments(), 2u) << "for own records and starts";
  EXPECT_EQ(fill(Use::kClients), 0u);
  EXPECT_GT(fill(Use::kOwn), kSegmentBytes);
  EXPECT_TRUE(commit().blocked());
  EXPECT_EQ(commit().log().empty_segments(), 1u) << "for the next start";

  disk_.full = false;
  while (commit().full()) {
    commit().tick();  // asks for space once a second
    settle();
  }
  EXPECT_EQ(commit().make_room(record_.size(), Use::kClients), GroupCommit::Room::kYes);
}

TEST_F(ReserveTest, S36_TheLastEntryOfALeaderLeavesTheNextStartItsSegment) {
  using Use = GroupCommit::Use;
  disk_.full = true;
  const std::vector<std::byte> dense((56u << 10) - 256);  // its chunk has little padding
  for (;;) {
    const Use use = commit().log().empty_segments() > 1 ? Use::kOwn : Use::kFollowing;
    const GroupCommit::Room room = commit().make_room(dense.size(), use);
    if (room == GroupCommit::Room::kNoSpace) break;
    if (room == GroupCommit::Room::kYes) {
      ASSERT_NO_FATAL_FAILURE(stream_.run_until(commit().append_producers(GroupId(0), dense).seq));
    }
    settle();
  }
  ASSERT_EQ(commit().log().empty_segments(), 1u);
  EXPECT_GT(commit().log().active_live_bytes(), kSegmentBytes / 10);
  EXPECT_LE(commit().log().active_live_bytes(), kSegmentBytes / 8);
}

TEST_F(ReserveTest, S36_EntriesLeaveTheRoomOfAPassToTheCleaner) {
  using Use = GroupCommit::Use;
  disk_.full = true;
  (void)fill(Use::kClients);
  commit().set_cleaning(true);
  EXPECT_EQ(fill(Use::kFollowing), 0u);
  commit().set_cleaning(false);
  EXPECT_GT(fill(Use::kFollowing), 0u);
}

TEST_F(ReserveTest, S36_AStreamCleansForAnotherOneAsLongAsThatOneAsks) {
  commit().give_back_spares();
  commit().tick();
  EXPECT_TRUE(commit().log().space_is_wanted());
  disk_.skipped_ns += 3'000'000'000;
  commit().tick();
  EXPECT_FALSE(commit().log().space_is_wanted());
}

class StubRoomTest : public ReserveTest {
 protected:
  void use_a_spare() {
    while (written_to_ < Epoch(2)) ASSERT_NO_FATAL_FAILURE(write_chunk());
    commit().files().hurry(true);
    settle();
  }
  void retry() {
    commit().log().retry_steps();
    commit().files().hurry(true);
    settle();
  }

  StubRoom other_{&stream_.room_keepers(), &disk_};
};

TEST_F(StubRoomTest, S36_NoSpareIsMadeInTheRoomThatAnotherStreamKeeps) {
  other_.keep(true);
  disk_.free = kSegmentBytes;
  disk_.on_allocate = [] { ADD_FAILURE() << "the stub could come at this moment"; };
  use_a_spare();
  EXPECT_EQ(commit().log().empty_segments(), segments_ - 1);

  disk_.on_allocate = nullptr;
  other_.keep(false);
  retry();
  EXPECT_EQ(commit().log().empty_segments(), segments_);
}

TEST_F(StubRoomTest, S36_ASpareGivesBackRoomThatWasKeptDuringItsAllocation) {
  disk_.free = 0;
  disk_.on_allocate = [this] { other_.keep(true); };
  use_a_spare();
  EXPECT_EQ(commit().log().empty_segments(), segments_ - 1);
  for (const auto& file : fs::directory_iterator(stream_.root()))
    EXPECT_NE(file.path().extension(), ".tmp");
}

TEST_F(StubRoomTest, S36_ASpareIsMadeIfThereIsRoomForBoth) {
  other_.keep(true);
  disk_.free = 2 * kSegmentBytes;
  use_a_spare();
  EXPECT_EQ(commit().log().empty_segments(), segments_);
}

TEST_F(StubRoomTest, S36_TwoStreamsThatKeepRoomDoNotWaitForEachOther) {
  disk_.free = 0;
  {
    StubRoom third(&stream_.room_keepers(), &disk_);
    third.keep(true);
    EXPECT_TRUE(other_.is_needed_by_another(stream_.root(), 1));
    other_.keep(true);
    EXPECT_FALSE(other_.is_needed_by_another(stream_.root(), 1));
    other_.keep(false);
  }
  EXPECT_FALSE(other_.is_needed_by_another(stream_.root(), 1)) << "that stream has ended";
}

TEST_F(ReserveTest, S23_CallsThatBlockTheThreadCountAsWaits) {
  disk_.calls = {.sum_us2 = 700'000ull * 700'000, .sum_ns = 700'000'000};
  commit().tick();
  EXPECT_GE(commit().counters().stalled_ns, disk_.calls.sum_ns);
  EXPECT_GE(commit().counters().file_operations_us2, disk_.calls.sum_us2);
}

TEST_F(ReserveTest, S36_AStartOnAFullDiskUsesTheReserve) {
  disk_.full = true;
  (void)fill(GroupCommit::Use::kClients);
  const std::uint32_t before = commit().log().empty_segments();
  segments::Options options = commit().log().options();
  (void)stream_.start(options);
  stream_.write_mark();
  settle();
  EXPECT_TRUE(commit().log().has_active());
  EXPECT_GE(commit().log().empty_segments() + 1, before);
}

TEST_F(ReserveTest, S36_AChunkThatFindsNoSpaceIsWrittenInPiecesOrLater) {
  const auto append = [this] {
    EXPECT_EQ(commit().make_room(record_.size()), GroupCommit::Room::kYes);
    return commit().append_producers(GroupId(0), record_).seq;
  };
  disk_.copies_on_write = true;
  disk_.overwrite_bytes_max = segments::kBlockBytes;
  ASSERT_NO_FATAL_FAILURE(stream_.run_until(append()));
  EXPECT_TRUE(commit().full());

  disk_.overwrite_bytes_max = 0;
  const ChunkSeq last = append();
  for (int i = 0; i < 6; ++i) {
    ASSERT_NO_FATAL_FAILURE(stream_.turn());
    commit().tick();
  }
  EXPECT_LT(commit().stable_seq(), last);
  EXPECT_TRUE(commit().blocked());

  disk_.overwrite_bytes_max = ~std::size_t{0};
  ASSERT_NO_FATAL_FAILURE(stream_.run_until(last));
  const segments::Options options = commit().log().options();
  EXPECT_EQ(stream_.start(options).end.last_seq, last);
}

TEST_F(ReserveTest, S35_ElsewhereAChunkThatFindsNoSpaceIsNotWrittenAgain) {
  disk_.overwrite_bytes_max = segments::kBlockBytes;
  ASSERT_EQ(commit().make_room(record_.size()), GroupCommit::Room::kYes);
  const ChunkSeq seq = commit().append_producers(GroupId(0), record_).seq;
  while (!commit().idle()) ASSERT_NO_FATAL_FAILURE(stream_.turn());
  EXPECT_LT(commit().stable_seq(), seq);
  EXPECT_EQ(commit().make_room(1), GroupCommit::Room::kLater) << "the log has failed";
}

/// A new stream has no reserve yet, and the next file takes long to create.
class SlowCreationTest : public SegmentPreparerOnFullDiskTest {
 protected:
  using Room = GroupCommit::Room;
  using Use = GroupCommit::Use;

  explicit SlowCreationTest(std::uint32_t reserve_segments = 4)
      : reserve_segments_(reserve_segments) {}

  void SetUp() override {
    segments::Options options = StreamOnDisk::options(1u << 20, 64u << 10);
    options.reserve_segments = reserve_segments_;
    (void)stream_.start(options);
    disk_.creations_left = 1;
    stream_.write_mark();
    settle();
    while (commit().make_room(record_.size(), Use::kClients) == Room::kYes)
      stream_.run_until(commit().append_producers(GroupId(0), record_).seq);
  }
  void wait_for_room(Use use) {
    for (int files = 0; commit().make_room(record_.size(), use) != Room::kYes; ++files) {
      ASSERT_LT(files, 20);
      disk_.end_creation();
      settle();
    }
  }

  const std::vector<std::byte> record_ = std::vector<std::byte>(32u << 10);
  const std::uint32_t reserve_segments_;
};

TEST_F(SlowCreationTest, S23_TheWaitAndTheCreationBothCount) {
  constexpr std::uint64_t kSlowUs = 700'000;
  disk_.skipped_ns += kSlowUs * 1'000;
  commit().tick();
  EXPECT_GE(commit().counters().stalled_ns, kSlowUs * 1'000);
  EXPECT_GE(commit().counters().file_operations_us2, kSlowUs * kSlowUs);
}

TEST_F(SlowCreationTest, S36_EntriesDoNotFillASegmentThatAVoteTookFromTheReserve) {
  ASSERT_NO_FATAL_FAILURE(wait_for_room(Use::kOwn));
  ASSERT_LT(commit().log().empty_segments(), 3u);
  EXPECT_EQ(commit().make_room(record_.size(), Use::kFollowing), Room::kLater);
  EXPECT_EQ(commit().make_room(record_.size(), Use::kOwn), Room::kYes);
  ASSERT_NO_FATAL_FAILURE(wait_for_room(Use::kClients));
  EXPECT_GE(commit().log().empty_segments(), 3u);
}

class SlowLargeReserveTest : public SlowCreationTest {
 protected:
  SlowLargeReserveTest() : SlowCreationTest(12) {}
};

TEST_F(SlowLargeReserveTest, S36_EntriesDoNotWaitForAllOfIt) {
  ASSERT_NO_FATAL_FAILURE(wait_for_room(Use::kOwn));
  ASSERT_NO_FATAL_FAILURE(wait_for_room(Use::kClients));
  EXPECT_GE(commit().log().empty_segments(), 3u);
  EXPECT_LT(commit().log().empty_segments(), 11u);
}

class DefaultReserveTest : public ReserveTest {
 protected:
  DefaultReserveTest() : ReserveTest(4) {}
};

TEST_F(DefaultReserveTest, S36_OrdinaryEntriesLeaveRoomForSmallWrites) {
  using Use = GroupCommit::Use;
  disk_.full = true;
  (void)fill(Use::kClients);
  EXPECT_GT(fill(Use::kFollowing), kSegmentBytes / 2);
  EXPECT_EQ(commit().log().empty_segments(), 3u);
  EXPECT_GT(fill(Use::kSmall), kSegmentBytes / 4);
  EXPECT_GT(fill(Use::kSmallFollowing), 0u) << "a follower takes what its leader took";
  EXPECT_EQ(fill(Use::kFollowing), 0u);
  EXPECT_EQ(commit().log().empty_segments(), 2u);
  EXPECT_LT(commit().log().active_live_bytes(), kSegmentBytes / 4) << "the cleaner can renew it";
  EXPECT_GT(fill(Use::kOwn), kSegmentBytes);
}

TEST_F(DefaultReserveTest, S36_NorDoTheyTakeTheSegmentThatRenewsThisRoom) {
  using Use = GroupCommit::Use;
  disk_.full = true;
  disk_.new_bytes_max = 2 * segments::kBlockBytes;
  (void)fill(Use::kClients);
  (void)fill(Use::kFollowing);
  segments::SegmentLog& log = commit().log();
  while (log.empty_segments() > 2 || log.active_bytes_left() > kSegmentBytes / 3) {
    const bool dies = log.empty_segments() == 2;
    while (commit().make_room(record_.size()) != GroupCommit::Room::kYes) settle();
    const segments::Location at = commit().append_producers(GroupId(0), record_);
    if (dies) log.release(at, segments::RecordKind::kProducers);
    ASSERT_NO_FATAL_FAILURE(stream_.run_until(at.seq));
  }
  for (int looks = 0; !log.leave_sparse_active(); ++looks) {
    ASSERT_LT(looks, 5);
    settle();
  }
  stream_.write_mark();
  ASSERT_EQ(log.empty_segments(), 1u);
  EXPECT_EQ(fill(Use::kFollowing), 0u);
}

/// Its clock goes on by `step_ns` with each durable write.
class IoWithClock final : public io::UringIo {
 public:
  using UringIo::UringIo;
  [[nodiscard]] std::uint64_t now_ns() const override { return now_; }
  void write(io::Completion& completion, io::Handle file, std::span<const std::byte> bytes,
             std::uint64_t offset, bool durable) override {
    if (durable) now_ += step_ns;
    UringIo::write(completion, file, bytes, offset, durable);
  }
  std::uint64_t step_ns = 1000;

 private:
  std::uint64_t now_ = 1;
};

class LargeChunksTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kLargeSegmentBytes = 16u << 20;
  static constexpr std::size_t kRecordBytes = 192u << 10;

  LargeChunksTest() : LargeChunksTest(make_io<IoWithClock>()) {}
  explicit LargeChunksTest(std::unique_ptr<IoWithClock> io) : io_(*io), stream_(std::move(io)) {
    (void)stream_.start(StreamOnDisk::options(kLargeSegmentBytes, 256u << 10));
    stream_.write_mark();
  }

  void write_chunk() {
    GroupCommit& commit = stream_.commit();
    while (commit.make_room(kRecordBytes) != GroupCommit::Room::kYes) {
      ASSERT_NO_FATAL_FAILURE(stream_.turn());
    }
    const auto at = commit.append_producers(GroupId(0), record_);
    written_to_ = at.epoch;
    stream_.run_until(at.seq);
    while (commit.files().in_flight()) ASSERT_NO_FATAL_FAILURE(stream_.turn());
  }
  void write_into(Epoch epoch, int chunks) {
    while (written_to_ < epoch) ASSERT_NO_FATAL_FAILURE(write_chunk());
    for (; chunks > 0; --chunks) ASSERT_NO_FATAL_FAILURE(write_chunk());
  }
  [[nodiscard]] bool has_segment(std::uint64_t epoch) const {
    return fs::exists(stream_.root() + "/" + segments::SegmentLog::segment_name(Epoch(epoch)));
  }
  [[nodiscard]] std::uint64_t zeros() { return stream_.commit().files().zeros_written(); }

  IoWithClock& io_;
  StreamOnDisk stream_;
  Epoch written_to_;
  const std::vector<std::byte> record_ = std::vector<std::byte>(kRecordBytes);
};

TEST_F(LargeChunksTest, ChunksThatTakeMuchLongerThanTheQuickestGetNoZerosAheadOfThem) {
  io_.step_ns *= 1'000'000;
  write_into(Epoch(2), 3);
  EXPECT_TRUE(has_segment(3));
  EXPECT_LE(zeros(), 2 * kLargeSegmentBytes + 2 * kPieceBytes);
}

TEST_F(LargeChunksTest, ChunksThatTakeNoLongerGetThemAll) {
  write_into(Epoch(2), 10);
  EXPECT_FALSE(has_segment(3));
  EXPECT_GE(zeros(), 2 * kLargeSegmentBytes + 2 * 8 * kRecordBytes);
  write_into(Epoch(3), 0);
  EXPECT_GE(zeros(), 3 * kLargeSegmentBytes);
}

TEST_F(SegmentPreparerTest, WhoWaitsForTheSegmentGetsItWithoutMoreCommits) {
  commit().files().hurry(true);
  settle();
  EXPECT_TRUE(has_second_segment());
}

}  // namespace
}  // namespace sluice::storage::segment_preparer_test
