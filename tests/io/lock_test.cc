// The lock of a data directory, between processes.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>

#include "tests/io/fixture.h"

namespace sluice::io {
namespace {

/// Forks a process that takes the lock and leaves. Its exit status: 0 taken, 1 in use, 2 else.
int lock_in_another_process(const std::string& path) {
  const pid_t child = ::fork();
  if (child == 0) {
    int error = 0;
    auto io = make_io({}, error);
    if (!io) ::_exit(2);
    const auto lock = (*io)->lock_file(path.c_str(), error);
    if (lock) ::_exit(0);
    ::_exit(lock.error() == Errc::kInUse ? 1 : 2);
  }
  int status = 0;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

using LockTest = IoTest;

TEST_F(LockTest, S57_SecondProcessIsRefusedUntilTheLockIsClosed) {
  int error = 0;
  const auto lock = io_->lock_file(path("lock").c_str(), error);
  ASSERT_TRUE(lock.has_value());
  EXPECT_EQ(lock_in_another_process(path("lock")), 1);
  io_->close(*lock);
  EXPECT_EQ(lock_in_another_process(path("lock")), 0);
}

TEST_F(LockTest, S57_LockEndsWithItsProcess) {
  EXPECT_EQ(lock_in_another_process(path("lock")), 0);
  int error = 0;
  const auto lock = io_->lock_file(path("lock").c_str(), error);
  ASSERT_TRUE(lock.has_value());
  io_->close(*lock);
}

TEST_F(LockTest, ItsHolderIsNamed) {
  int error = 0;
  const auto lock = io_->lock_file(path("lock").c_str(), error);
  ASSERT_TRUE(lock.has_value());
  EXPECT_EQ(io_->lock_file(path("lock").c_str(), error).error(), Errc::kInUse);
  EXPECT_EQ(error, ::getpid());
  io_->close(*lock);
}

// A program that embeds a node forks, and dies before its child.
TEST_F(LockTest, AForkedChildKeepsNoLock) {
  int error = 0;
  const auto lock = io_->lock_file(path("lock").c_str(), error);
  ASSERT_TRUE(lock.has_value());
  int ready[2];
  ASSERT_EQ(::pipe(ready), 0);
  const pid_t child = ::fork();
  if (child == 0) {
    (void)!::write(ready[1], "x", 1);
    for (;;) ::pause();
  }
  char byte = 0;
  ASSERT_EQ(::read(ready[0], &byte, 1), 1);
  io_->close(*lock);
  const auto again = io_->lock_file(path("lock").c_str(), error);
  EXPECT_TRUE(again.has_value()) << "the child holds it";
  if (again) io_->close(*again);
  ASSERT_EQ(::kill(child, SIGKILL), 0);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  for (const int fd : ready) ::close(fd);
}

// The kernel has opened the file, and the handler of the open has not run yet.
TEST_F(LockTest, AChildThatIsForkedDuringAnOpenKeepsNoFileInUse) {
  const std::string name = path("segment");
  io_->close(open(name));
  pid_t child = 0;
  // The open of a known file ends at once. So does the first one, whose handler forks.
  Completion first(&child, [](void* pid, std::int32_t fd) {
    ::close(fd);
    *static_cast<pid_t*>(pid) = ::fork();
    while (*static_cast<pid_t*>(pid) == 0) ::pause();
  });
  Op second;
  io_->open(first, name.c_str(), {});
  io_->open(second.completion, name.c_str(), {.in_use = true});
  while (io_->pending() > 0) io_->run_once();
  ASSERT_GT(child, 0);
  EXPECT_TRUE(io_->in_use(name.c_str()));
  // The file is closed as by the end of a killed process.
  const Handle other = open(path("other"));
  EXPECT_EQ(::dup2(static_cast<int>(other), second.result), second.result);
  io_->close(other);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (io_->in_use(name.c_str()) && std::chrono::steady_clock::now() < deadline) ::usleep(1000);
  EXPECT_FALSE(io_->in_use(name.c_str())) << "the child holds it";
  io_->close(Handle{second.result});
  ASSERT_EQ(::kill(child, SIGKILL), 0);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
}

TEST_F(LockTest, FailureToOpenIsNotInUse) {
  int error = 0;
  EXPECT_EQ(io_->lock_file(path("absent/lock").c_str(), error).error(), Errc::kIo);
  EXPECT_EQ(error, ENOENT);
}

}  // namespace
}  // namespace sluice::io
