// engine/storage/ballast: a stream on a filesystem that needs space to rename and to overwrite.
#include "engine/storage/ballast.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "engine/io/uring_io_impl.h"
#include "engine/storage/run_mark.h"
#include "tests/storage/stream_on_disk.h"

namespace sluice::storage {
namespace {

class IoLikeBtrfs final : public io::UringIo {
 public:
  using UringIo::UringIo;
  ~IoLikeBtrfs() override { ::close(full_device_); }

  bool needs_metadata_space(const char*) override { return true; }
  void begin_metadata_file(std::string path, std::size_t) override {
    ++attempts;
    if (error == 0) std::ofstream{path};
  }
  std::optional<std::int32_t> metadata_file_result() override { return -error; }

  void rename(io::Completion& completion, const char* from, const char* to) override {
    if (files_lacked > 0 && std::string_view(to).ends_with(".segment")) return refuse(completion);
    UringIo::rename(completion, from, to);
  }
  void write(io::Completion& completion, io::Handle file, std::span<const std::byte> bytes,
             std::uint64_t offset, bool durable) override {
    if (files_lacked > 0 && refuses_overwrites && durable) return refuse(completion);
    UringIo::write(completion, file, bytes, offset, durable);
  }
  void unlink(io::Completion& completion, const char* path) override {
    if (!can_unlink) return refuse(completion);
    if (std::string_view(path).contains(Ballast::kNamePrefix)) --files_lacked;
    UringIo::unlink(completion, path);
  }
  std::uint64_t now_ns() const override { return UringIo::now_ns() + skipped_ns; }
  void timer(io::Completion& completion, std::uint64_t) override { UringIo::timer(completion, 0); }

  int files_lacked = 0;  // there is space again when so much ballast is removed
  int error = 0;         // of the making of ballast
  int attempts = 0;
  bool refuses_overwrites = false, can_unlink = true;
  std::uint64_t skipped_ns = 0;

 private:
  void refuse(io::Completion& completion) {
    static constexpr std::byte kByte[1]{};
    UringIo::write(completion, static_cast<io::Handle>(full_device_), kByte, 0, false);
  }
  const int full_device_ = ::open("/dev/full", O_WRONLY | O_CLOEXEC);
};

class BallastTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kPauseNs = 3'000'000'000;

  static std::unique_ptr<io::Io> btrfs() {
    int error = 0;
    return std::make_unique<IoLikeBtrfs>(io::Ring::make({}, error).value());
  }

  void SetUp() override { start(); }
  void start() {
    segments::Options options = StreamOnDisk::options(256u << 10, 64u << 10);
    options.reserve_segments = 4;
    (void)stream_.start(options);
    stream_.write_mark();
    commit().files().hurry(true);
    settle();
    tick();
  }
  void settle() {
    while (commit().files().in_flight()) ASSERT_NO_FATAL_FAILURE(stream_.turn());
  }
  void tick(std::uint64_t after_ns = 0) {
    disk_.skipped_ns += after_ns;
    commit().tick();
    commit().files().hurry(true);
    settle();
  }
  void write_record() {
    ASSERT_EQ(commit().make_room(record_.size()), GroupCommit::Room::kYes);
    stream_.run_until(commit().append_producers(GroupId(0), record_).seq);
  }
  /// The log begins its next segment, and goes on to replace it.
  void roll_over() {
    const Epoch next = commit().log().segments().back().epoch;
    while (!commit().log().has_chunks(next)) ASSERT_NO_FATAL_FAILURE(write_record());
    commit().files().hurry(true);
    settle();
  }
  [[nodiscard]] std::ptrdiff_t files() const {
    return std::ranges::count_if(
        std::filesystem::directory_iterator(stream_.root()), [](const auto& file) {
          return file.path().filename().string().starts_with(Ballast::kNamePrefix);
        });
  }
  [[nodiscard]] GroupCommit& commit() { return stream_.commit(); }

  StreamOnDisk stream_{btrfs()};
  IoLikeBtrfs& disk_ = static_cast<IoLikeBtrfs&>(stream_.io());
  const std::vector<std::byte> record_ = std::vector<std::byte>(32u << 10);
};

TEST_F(BallastTest, S36_FourFilesAreMadeAndFoundAgain) {
  EXPECT_EQ(files(), 4);
  start();
  EXPECT_EQ(disk_.attempts, 4);
}

TEST_F(BallastTest, S36_ARefusedRenameIsRepeatedWithTheSpaceOfTheBallast) {
  disk_.files_lacked = 2;
  roll_over();
  EXPECT_EQ(files(), 2);
  EXPECT_EQ(commit().log().empty_segments(), 4u);
  EXPECT_FALSE(commit().full());
}

TEST_F(BallastTest, S36_SoIsARefusedChunk) {
  disk_.files_lacked = 1;
  disk_.refuses_overwrites = true;
  ASSERT_EQ(commit().make_room(record_.size()), GroupCommit::Room::kYes);
  const ChunkSeq seq = commit().append_producers(GroupId(0), record_).seq;
  for (int turns = 0; commit().stable_seq() < seq; ++turns) {
    ASSERT_LT(turns, 100'000);
    ASSERT_NO_FATAL_FAILURE(stream_.turn());
  }
  settle();  // the chunk does not wait for the unlink
  EXPECT_LT(files(), 4);
}

TEST_F(BallastTest, S36_TheLogDoesNotGrowUntilTheBallastIsBack) {
  disk_.files_lacked = 1;
  disk_.error = ENOSPC;
  roll_over();
  roll_over();
  EXPECT_TRUE(commit().full());
  const int attempts = disk_.attempts;
  tick(kPauseNs);
  tick();
  EXPECT_EQ(disk_.attempts, attempts + 1) << "an attempt takes the last space for a moment";
  EXPECT_TRUE(commit().full());
  EXPECT_EQ(commit().files().take_ballast_error(), 0);

  disk_.error = 0;
  for (int i = 0; i < 2; ++i) tick(kPauseNs);
  EXPECT_EQ(files(), 4);
  EXPECT_FALSE(commit().full());
}

TEST_F(BallastTest, S36_WithoutAnyTheDiskIsFull) {
  disk_.files_lacked = 5;
  disk_.error = ENOSPC;
  roll_over();
  EXPECT_EQ(files(), 0);
  EXPECT_TRUE(commit().full());
}

TEST_F(BallastTest, S36_AFileThatCannotBeRemovedStillCounts) {
  disk_.files_lacked = 4;
  disk_.error = ENOSPC;
  disk_.can_unlink = false;
  roll_over();
  EXPECT_TRUE(commit().full());
  disk_.can_unlink = true;
  tick(kPauseNs);
  EXPECT_EQ(files(), 0);
  EXPECT_FALSE(commit().full());
}

TEST_F(BallastTest, AnotherErrorIsReportedOnceAndStopsNothing) {
  disk_.files_lacked = 1;
  disk_.error = EOPNOTSUPP;
  roll_over();
  tick(kPauseNs);
  EXPECT_EQ(commit().files().take_ballast_error(), EOPNOTSUPP);
  tick(kPauseNs);
  EXPECT_EQ(commit().files().take_ballast_error(), 0);
  roll_over();
  EXPECT_FALSE(commit().full());
}

TEST_F(BallastTest, AStopWaitsForTheFileThatIsBeingMade) {
  disk_.files_lacked = 1;
  disk_.error = ENOSPC;
  roll_over();
  disk_.skipped_ns += kPauseNs;
  commit().tick();
  commit().stop();
  EXPECT_FALSE(commit().quiet());
  stream_.end();
  EXPECT_EQ(disk_.pending(), 0u);
}

TEST_F(BallastTest, S36_TheMarkOfAWeakPolicyUsesItAtAStart) {
  stream_.end();
  disk_.refuses_overwrites = true;
  disk_.files_lacked = 2;
  EXPECT_TRUE(RunMark::open(disk_, stream_.root(), /*weak=*/true));
  EXPECT_EQ(files(), 2);
  EXPECT_EQ(std::filesystem::file_size(stream_.root() + "/run"), 4096u) << "overwritten in place";
  disk_.files_lacked = 3;
  EXPECT_FALSE(RunMark::open(disk_, stream_.root(), /*weak=*/true));
}

}  // namespace
}  // namespace sluice::storage
