#include "engine/io/fork_guard.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <vector>

#include "wire/check.h"

namespace sluice::io {
namespace {

struct Guarded {
  std::mutex mutex;
  std::vector<int> fds;
  std::atomic<std::uint64_t> forks = 0;
};

/// Never destroyed: other threads may still close files when the process ends.
Guarded& guarded() {
  static Guarded& instance = *new Guarded;
  return instance;
}

void after_fork_in_parent() {
  ++guarded().forks;
  guarded().mutex.unlock();
}

void after_fork_in_child() {
  for (const int fd : guarded().fds) ::close(fd);
  guarded().fds.clear();
  guarded().mutex.unlock();
}

Guarded& watch_forks() {
  // Locked over the fork, so that the child finds the list whole.
  static const int error =
      ::pthread_atfork([] { guarded().mutex.lock(); }, after_fork_in_parent, after_fork_in_child);
  SLUICE_CHECK(error == 0);
  return guarded();
}

bool is_guarded(int fd) {
  const ForkGuard guard;
  return std::ranges::find(guarded().fds, fd) != guarded().fds.end();
}

}  // namespace

ForkGuard::ForkGuard() : lock_(watch_forks().mutex) {}

void ForkGuard::close_in_children(int fd) const { guarded().fds.push_back(fd); }

std::uint64_t fork_count() { return watch_forks().forks; }

void close_guarded(int fd) {
  if (!is_guarded(fd)) return (void)::close(fd);
  // The close of a deleted file can take long, and other threads would wait for the guard. So
  // dup3() closes the file before, and the number stays taken until it is off the list.
  if (const int other = ::eventfd(0, EFD_CLOEXEC); other >= 0) {
    (void)::dup3(other, fd, O_CLOEXEC);
    ::close(other);
  }
  const ForkGuard guard;
  std::erase(guarded().fds, fd);
  ::close(fd);
}

}  // namespace sluice::io
