#include "engine/session/callback_queue.h"

#include <utility>

namespace sluice::session {

void CallbackQueue::add(std::span<Work> works) {
  std::unique_lock lock(mutex_);
  if (stopped_) {
    lock.unlock();
    for (Work& work : works) work();
    return;
  }
  for (Work& work : works) due_.push_back(std::move(work));
}

void CallbackQueue::wake() {
  {
    const std::lock_guard lock(mutex_);
    if (due_.empty()) return;
    ready_.set(true);
  }
  if (on_wake_) on_wake_();
}

std::size_t CallbackQueue::poll() {
  std::unique_lock lock(mutex_);
  std::size_t count = 0;
  for (const std::size_t most = due_.size(); count < most && !due_.empty(); ++count) {
    Work work = std::move(due_.front());
    due_.pop_front();
    ready_.set(!due_.empty());
    lock.unlock();
    work();
    work = nullptr;  // it may hold the last handle of the session, which calls stop()
    lock.lock();
  }
  // A new edge, for callers that wait with EPOLLET.
  ready_.set(false);
  ready_.set(!due_.empty());
  return count;
}

void CallbackQueue::run() {
  for (;;) {
    poll();
    {
      const std::lock_guard lock(mutex_);
      stopped_ = stopping_ && due_.empty();
      if (stopped_) return on_stopped_.notify_all();
      if (stopping_) continue;
    }
    ready_.wait(-1);
  }
}

void CallbackQueue::wait() {
  std::unique_lock lock(mutex_);
  on_stopped_.wait(lock, [this] { return stopped_; });
}

void CallbackQueue::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  ready_.set(true);
}

}  // namespace sluice::session
