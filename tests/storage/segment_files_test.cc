// engine/storage/segment_files: a log of any length keeps few files open.
#include "engine/storage/segment_files.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <string>
#include <vector>

#include "engine/io/blocking.h"
#include "engine/storage/read_window.h"
#include "tests/storage/stream_on_disk.h"

namespace sluice::storage::segment_files_test {
namespace {

namespace fs = std::filesystem;

constexpr std::uint32_t kChunkBytes = 64u << 10;
constexpr std::uint64_t kSegmentBytes = 4 * std::uint64_t{kChunkBytes};
/// The active segment, the next one, and the one that the last chunk before a change went to.
constexpr std::size_t kWrittenMax = 3;

class SegmentFilesTest : public testing::Test, private ReadWindow::Events {
 protected:
  /// Some records in each of `count` segments.
  void fill(std::size_t count, FsyncPolicy fsync = {}) {
    (void)stream_.start(StreamOnDisk::options(kSegmentBytes, kChunkBytes), fsync);
    stream_.write_mark();
    const std::vector<std::byte> record(kChunkBytes / 2);
    while (firsts_.size() < count) {
      while (commit().make_room(record.size()) != GroupCommit::Room::kYes) stream_.turn();
      const segments::Location at = commit().append_producers(GroupId(0), record);
      if (firsts_.empty() || firsts_.back().epoch != at.epoch) firsts_.push_back(at);
      stream_.run_until(at.seq, /*sync=*/true);
    }
  }
  /// Files of segments that this process has open, also those that have no name any more.
  [[nodiscard]] std::size_t open_segments() const {
    std::size_t count = 0;
    for (const auto& descriptor : fs::directory_iterator("/proc/self/fd")) {
      std::error_code gone;
      const std::string path = fs::read_symlink(descriptor.path(), gone).string();
      if (path.starts_with(stream_.root()) && path.find(".segment") != std::string::npos) ++count;
    }
    return count;
  }
  int read(const segments::Location& at) {
    ReadWindow::Events& events = *this;
    ReadWindow window(stream_.io(), commit().files(), kChunkBytes, events);
    window.plan(at, commit().log().written_seq());
    error_ = -1;
    window.start();
    while (error_ < 0) stream_.io().run_once();
    return error_;
  }
  /// The file of a segment, opened by somebody else than its log.
  io::Handle open(Epoch epoch) {
    const std::string path = stream_.root() + "/" + segments::SegmentLog::segment_name(epoch);
    return static_cast<io::Handle>(io::run_blocking(stream_.io(), [&](io::Completion& c) {
      stream_.io().open(c, path.c_str(), {.read_only = true});
    }));
  }
  [[nodiscard]] GroupCommit& commit() { return stream_.commit(); }
  [[nodiscard]] SegmentFiles& files() { return commit().files().files(); }

  StreamOnDisk stream_;
  std::vector<segments::Location> firsts_;  // of each segment

 private:
  void on_read(ReadWindow&, int error) override { error_ = error; }
  int error_ = -1;
};

TEST_F(SegmentFilesTest, ALongLogKeepsFewFilesOpen) {
  fill(20);
  EXPECT_LE(open_segments(), kWrittenMax + SegmentFiles::kIdleMax);
  for (const segments::Location& at : firsts_) EXPECT_EQ(read(at), 0);
  EXPECT_LE(open_segments(), kWrittenMax + SegmentFiles::kIdleMax) << "read from its beginning";
}

TEST_F(SegmentFilesTest, WhatIsNotDurableYetStaysOpen) {
  (void)stream_.start(StreamOnDisk::options(kSegmentBytes, kChunkBytes),
                      {.kind = FsyncPolicy::Kind::kInterval, .interval_ns = 3'600'000'000'000});
  stream_.write_mark();
  const std::vector<std::byte> record(kChunkBytes / 2);
  segments::Location last;
  while (last.epoch < Epoch(12)) {
    while (commit().make_room(record.size()) != GroupCommit::Room::kYes) stream_.turn();
    last = commit().append_producers(GroupId(0), record);
  }
  while (commit().log().written_seq() < last.seq) stream_.turn();
  files().close_idle();
  EXPECT_GE(open_segments(), 11u);
  stream_.run_until(last.seq, /*sync=*/true);
  files().close_idle();
  EXPECT_LE(open_segments(), kWrittenMax);
}

TEST_F(SegmentFilesTest, AFileInUseIsNeverClosed) {
  fill(12);
  SegmentFiles::Use use = files().adopt(firsts_[0].epoch, open(firsts_[0].epoch));
  ASSERT_TRUE(use);
  for (const segments::Location& at : firsts_) EXPECT_EQ(read(at), 0);
  files().retire(firsts_[0].epoch);
  files().close_idle();
  alignas(4096) std::byte block[4096];
  EXPECT_EQ(
      io::run_blocking(stream_.io(),
                       [&](io::Completion& c) { stream_.io().read(c, use.handle(), block, 0); }),
      4096);
  const std::size_t before = open_segments();
  use.end();
  EXPECT_EQ(open_segments(), before - 1) << "a retired one is closed at once";
}

// An unlinked file keeps its space for as long as somebody has it open.
TEST_F(SegmentFilesTest, AFileThatOpensAfterItsSegmentRetiredIsClosed) {
  fill(5);
  const io::Handle late = open(firsts_[1].epoch);
  for (std::size_t i = 0; i < 2; ++i) {
    const std::uint64_t records = 2 * kSegmentBytes / kChunkBytes;
    for (std::uint64_t n = 0; n < records && commit().log().has_records(firsts_[i].epoch); ++n) {
      commit().log().release(firsts_[i], segments::RecordKind::kProducers);
    }
  }
  ASSERT_FALSE(commit().log().has_records(firsts_[1].epoch));
  files().close_idle();
  const std::size_t before = open_segments();
  EXPECT_FALSE(files().adopt(firsts_[1].epoch, late));
  EXPECT_EQ(open_segments(), before - 1);
}

}  // namespace
}  // namespace sluice::storage::segment_files_test
