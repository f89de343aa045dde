// Threads that make the blocking system calls on files for one loop.
#pragma once

#include <sys/uio.h>

#include <array>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <thread>
#include <vector>

#include "engine/io/io.h"

namespace sluice::io {

/// One system call with its arguments.
struct FileJob {
  /// Returns what the system call returns, and leaves its errno.
  ssize_t (*call)(const FileJob& job) = nullptr;
  int fd = -1;
  iovec bytes = {};
  std::uint64_t offset = 0;
  int flags = 0;
  const char* path = nullptr;
  const char* new_path = nullptr;
  bool is_read = false;

  Completion* completion = nullptr;  // the threads do not touch it
  std::int32_t result = 0;           // or -errno
};

/// A thread starts when all others have a job, so a loop without files has none. Only the thread of
/// the loop calls the functions. Jobs move between lists, and need no allocation after warm-up.
class FileThreads {
 public:
  FileThreads();
  /// Requires: no job is under way.
  ~FileThreads();
  FileThreads(const FileThreads&) = delete;
  FileThreads& operator=(const FileThreads&) = delete;

  /// An eventfd with an edge (EPOLLET) when take_done() has jobs. Below 0: -errno.
  [[nodiscard]] int bell() const { return bell_; }
  /// The job waits for submit().
  void add(const FileJob& job);
  void submit();
  /// The list is valid until the next call.
  [[nodiscard]] const std::list<FileJob>& take_done();

 private:
  struct Lane {
    explicit Lane(std::size_t most) : threads_max(most) {}
    std::size_t threads_max;
    std::vector<std::thread> threads;
    std::size_t jobs = 0;  // between add() and take_done()
    std::list<FileJob> added;
    std::list<FileJob> queued;  // under mutex_
    std::condition_variable has_work;
  };
  Lane& lane_of(const FileJob& job) { return lanes_[job.is_read ? 1 : 0]; }
  [[nodiscard]] bool start_thread(Lane& lane);
  void work(Lane& lane);
  void do_next(Lane& lane, std::unique_lock<std::mutex>& lock);

  int bell_;
  /// Reads have their own threads, so that readers cannot delay a commit. The others suffice for 16
  /// writes of the log, and the preparation of segments beside them.
  std::array<Lane, 2> lanes_{Lane(20), Lane(4)};
  std::list<FileJob> taken_, free_;
  std::mutex mutex_;
  std::list<FileJob> done_;  // under mutex_
  bool stops_ = false;       // under mutex_
};

}  // namespace sluice::io
