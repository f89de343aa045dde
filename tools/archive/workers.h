// Threads that take jobs from one queue.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

namespace sluice::tools::archive {

class Workers {
 public:
  using Job = std::move_only_function<void()>;

  /// Jobs wait until this call. The threads inherit the caller's cores, so that is no shard.
  void start(std::size_t count) {
    while (threads_.size() < count)
      threads_.emplace_back([this](const std::stop_token& stop) { work(stop); });
  }

  /// Waits for the running jobs, and destroys the others.
  void stop() {
    for (std::jthread& thread : threads_) thread.request_stop();
    threads_.clear();
    const std::scoped_lock lock(mutex_);
    jobs_.clear();
    has_stopped_ = true;
  }

  /// If too many wait, the oldest one is destroyed.
  void post(Job job) {
    constexpr std::size_t kJobsMax = 4096;
    const std::scoped_lock lock(mutex_);
    if (has_stopped_) return;
    if (jobs_.size() == kJobsMax) jobs_.pop_front();
    jobs_.push_back(std::move(job));
    changed_.notify_one();
  }

 private:
  void work(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    while (changed_.wait(lock, stop, [this] { return !jobs_.empty(); }) && !stop.stop_requested()) {
      Job job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      std::exchange(job, {})();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Job> jobs_;
  bool has_stopped_ = false;
  std::vector<std::jthread> threads_;
};

}  // namespace sluice::tools::archive
