#include "engine/io/file_threads.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/io/helper_thread.h"

namespace sluice::io {
namespace {

std::int32_t result_of_job(const FileJob& job) {
  for (;;) {
    const ssize_t result = job.call(job);
    if (result >= 0) return static_cast<std::int32_t>(result);
    if (errno != EINTR) return -errno;
  }
}

}  // namespace

FileThreads::FileThreads() : bell_(::eventfd(0, EFD_CLOEXEC)) {
  if (bell_ < 0) bell_ = -errno;
}

FileThreads::~FileThreads() {
  {
    const std::lock_guard lock(mutex_);
    stops_ = true;
  }
  for (Lane& lane : lanes_) {
    lane.has_work.notify_all();
    for (std::thread& thread : lane.threads) thread.join();
  }
  if (bell_ >= 0) ::close(bell_);
}

void FileThreads::add(const FileJob& job) {
  if (free_.empty()) free_.emplace_back();
  free_.front() = job;
  Lane& lane = lane_of(job);
  lane.added.splice(lane.added.end(), free_, free_.begin());
  ++lane.jobs;
}

void FileThreads::submit() {
  for (Lane& lane : lanes_) {
    if (lane.added.empty()) continue;
    while (lane.threads.size() < std::min(lane.jobs, lane.threads_max)) {
      if (!start_thread(lane)) break;
    }
    const std::size_t wanted = std::min(lane.added.size(), lane.threads.size());
    std::unique_lock lock(mutex_);
    lane.queued.splice(lane.queued.end(), lane.added);
    // The process may start no thread (pids.max). A slow loop is better than a failed write.
    while (lane.threads.empty() && !lane.queued.empty()) do_next(lane, lock);
    lock.unlock();
    for (std::size_t i = 0; i < wanted; ++i) lane.has_work.notify_one();
  }
}

const std::list<FileJob>& FileThreads::take_done() {
  free_.splice(free_.begin(), taken_);
  {
    const std::lock_guard lock(mutex_);
    taken_.swap(done_);
  }
  for (const FileJob& job : taken_) --lane_of(job).jobs;
  return taken_;
}

bool FileThreads::start_thread(Lane& lane) {
  std::thread thread = start_helper_thread("sluice-files", [this, &lane] { work(lane); });
  if (!thread.joinable()) return false;
  lane.threads.push_back(std::move(thread));
  return true;
}

void FileThreads::work(Lane& lane) {
  std::unique_lock lock(mutex_);
  for (;;) {
    lane.has_work.wait(lock, [&] { return stops_ || !lane.queued.empty(); });
    if (stops_) return;
    do_next(lane, lock);
  }
}

void FileThreads::do_next(Lane& lane, std::unique_lock<std::mutex>& lock) {
  std::list<FileJob> own;
  own.splice(own.end(), lane.queued, lane.queued.begin());
  lock.unlock();
  own.front().result = result_of_job(own.front());
  lock.lock();
  done_.splice(done_.end(), own);
  if (done_.size() > 1) return;  // the thread of the first one rings
  lock.unlock();
  SLUICE_CHECK(::eventfd_write(bell_, 1) == 0);
  lock.lock();
}

}  // namespace sluice::io
