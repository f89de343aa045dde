// PageIo with a thread. It starts with the first wish, and ends when the whole buffer is ready.
#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <ctime>
#include <mutex>
#include <thread>

#include "engine/io/buffer.h"
#include "engine/io/helper_thread.h"
#include "engine/io/system_io.h"

namespace sluice::io {
namespace {

constexpr std::size_t kPageStepBytes = AlignedBuffer::kHugePageBytes;
/// Measured: with a tail of this size, a node commits as fast as with a large one.
constexpr std::size_t kFirstPagesBytesMin = 8u << 20;
/// Where memory is slow, pages at the rate of a full load would take half a core from that load.
constexpr int kPausePerPageWork = 63;

std::chrono::nanoseconds time_of_thread() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

void populate(std::span<std::byte> memory) {
  constexpr int kPopulateWrite = 23;  // MADV_POPULATE_WRITE, since Linux 5.14
  if (::madvise(memory.data(), memory.size(), kPopulateWrite) == 0 || errno != EINVAL) return;
  for (std::size_t at = 0; at < memory.size(); at += AlignedBuffer::kAlignment) {
    __atomic_fetch_or(reinterpret_cast<volatile unsigned char*>(&memory[at]), 0, __ATOMIC_RELAXED);
  }
}

class PageThread final : public PagePreparer {
 public:
  PageThread(std::span<std::byte> memory, std::size_t first_bytes) : memory_(memory) {
    while (ready_bytes_ < std::min(memory.size(), std::max(first_bytes, kFirstPagesBytesMin)))
      prepare_step();
  }
  ~PageThread() override {
    if (!thread_.joinable()) return;
    std::unique_lock lock(mutex_);
    stops_ = true;
    lock.unlock();
    changed_.notify_one();
    thread_.join();
  }

  void want(std::size_t size_bytes) override {
    if (ready_bytes_ >= std::min(size_bytes, memory_.size())) return;
    std::unique_lock lock(mutex_);
    wanted_bytes_ = std::max(wanted_bytes_, size_bytes);
    lock.unlock();
    changed_.notify_one();
    if (!thread_.joinable()) thread_ = start_helper_thread("sluice-pages", [this] { work(); });
    // Page faults in the loop are better than a buffer that never grows.
    if (!thread_.joinable()) ready_bytes_ = memory_.size();
  }
  [[nodiscard]] std::size_t ready_bytes() override { return ready_bytes_; }

 private:
  void prepare_step() {
    const auto rest = memory_.subspan(ready_bytes_);
    const auto step = rest.first(std::min(rest.size(), kPageStepBytes));
    populate(step);
    ready_bytes_ += step.size();
  }

  void work() {
    while (ready_bytes_ < memory_.size()) {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return stops_ || ready_bytes_ < wanted_bytes_; });
      if (stops_) return;
      lock.unlock();
      const auto began = time_of_thread();
      prepare_step();
      const auto pause = kPausePerPageWork * (time_of_thread() - began);
      lock.lock();
      changed_.wait_for(lock, pause, [this] { return stops_; });
    }
  }

  const std::span<std::byte> memory_;
  std::atomic<std::size_t> ready_bytes_ = 0;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t wanted_bytes_ = 0;  // under mutex_
  bool stops_ = false;            // under mutex_
  std::thread thread_;
};

}  // namespace

std::unique_ptr<PagePreparer> SystemIo::prepare_pages(std::span<std::byte> memory,
                                                      std::size_t first_bytes) {
  return std::make_unique<PageThread>(memory, first_bytes);
}

}  // namespace sluice::io
