// engine/storage/file_releaser: a removed file gives its blocks back in pieces, on a real disk.
#include "engine/storage/file_releaser.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>

#include "tests/storage/stream_on_disk.h"

namespace sluice::storage::file_releaser_test {
namespace {

constexpr std::uint64_t kFileBytes = 4u << 20;

class FileReleaserTest : public testing::Test {
 protected:
  void SetUp() override {
    watcher_ = ::open(path_.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    const std::string bytes(kFileBytes, 'x');
    ASSERT_EQ(::write(watcher_, bytes.data(), bytes.size()), static_cast<ssize_t>(kFileBytes));
    ASSERT_EQ(::fsync(watcher_), 0);
    io().open(done_, path_.c_str(), {});
    while (done_.pending()) io().run_once();
    ASSERT_GE(result_, 0);
    commit();
    ASSERT_TRUE(releaser_.wants(kFileBytes));
    releaser_.hold(static_cast<io::Handle>(result_), kFileBytes);
  }
  void TearDown() override {
    releaser_.stop();
    while (releaser_.busy()) io().run_once();
    ::close(watcher_);
  }

  [[nodiscard]] io::Io& io() { return stream_.io(); }
  /// The disk does not rest for the next hour, however slow the test runs.
  void commit() { scheduler_.on_commit(4096, io().now_ns() + 3'600'000'000'000); }
  void remove() {
    ASSERT_EQ(::unlink(path_.c_str()), 0);
    releaser_.on_removed(kFileBytes);
  }
  /// Waits for the hole that is under way, or else for the turn of the next one.
  void step() {
    if (!releaser_.busy()) io().timer(done_, scheduler_.due_ns());
    while (done_.pending() || releaser_.busy()) io().run_once();
    scheduler_.wake(io().now_ns());
  }
  [[nodiscard]] std::uint64_t stored_bytes() const {
    struct stat about{};
    EXPECT_EQ(::fstat(watcher_, &about), 0);
    return static_cast<std::uint64_t>(about.st_blocks) * 512;
  }
  void on_done(std::int32_t result) { result_ = result; }

  StreamOnDisk stream_;
  const std::string path_ = stream_.root() + "/doomed";
  int watcher_ = -1;  // keeps the blocks that no hole frees
  std::int32_t result_ = -1;
  io::Completion done_{io::Completion::bind<&FileReleaserTest::on_done>(this)};
  bool is_free_ = false;
  DiskScheduler scheduler_{nullptr, 128u << 20};
  FileReleaser releaser_{io(), scheduler_, kFileBytes, [this] { is_free_ = true; }};
};

TEST_F(FileReleaserTest, TheBlocksGoInPiecesWhenTheRemovalIsDurable) {
  remove();
  EXPECT_FALSE(releaser_.busy()) << "a power failure could bring the name back";
  releaser_.on_names_synced();
  EXPECT_EQ(scheduler_.counters(DiskWork::kUnlink).bytes, 512u << 10);
  EXPECT_FALSE(releaser_.may_remove(1));
  while (!is_free_) step();
  EXPECT_LE(stored_bytes(), 4096u);
  EXPECT_EQ(scheduler_.counters(DiskWork::kUnlink).bytes, kFileBytes);
}

TEST_F(FileReleaserTest, AFileThatKeepsItsNameGetsNoHole) {
  releaser_.on_kept();
  releaser_.on_names_synced();
  EXPECT_FALSE(releaser_.busy());
  EXPECT_TRUE(releaser_.wants(kFileBytes));
  EXPECT_GE(stored_bytes(), kFileBytes);
}

TEST_F(FileReleaserTest, NorDoesOneWithAHardLink) {
  ASSERT_EQ(::link(path_.c_str(), (path_ + ".copy").c_str()), 0);
  remove();
  releaser_.on_names_synced();
  EXPECT_FALSE(releaser_.busy());
  EXPECT_TRUE(is_free_);
  EXPECT_GE(stored_bytes(), kFileBytes);
}

}  // namespace
}  // namespace sluice::storage::file_releaser_test
