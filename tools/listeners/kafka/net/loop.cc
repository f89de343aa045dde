#include "tools/listeners/kafka/net/loop.h"

namespace sluice::kafka {

void Mailbox::post(Job job) {
  const std::lock_guard lock(mutex_);
  if (waker_ == nullptr) return;  // the job is destroyed after the lock: that can post another
  jobs_.push_back(std::move(job));
  // The loop looks at its jobs before it sleeps.
  if (jobs_.size() == 1 && std::this_thread::get_id() != home_) waker_->wake();
}

Loop::Loop(io::Io& io) : io_(io), waker_(io.make_waker()) { mailbox_->waker_ = waker_.get(); }

void Loop::begin() {
  const std::lock_guard lock(mailbox_->mutex_);
  mailbox_->home_ = std::this_thread::get_id();
}

void Loop::end() {
  {
    const std::lock_guard lock(mailbox_->mutex_);
    mailbox_->waker_ = nullptr;
    running_.swap(mailbox_->jobs_);
  }
  running_.clear();
  timers_.clear();
  io_.cancel(wake_);
  io_.cancel(timer_);
}

Loop::Timer Loop::at(std::uint64_t deadline_ns, Job job) {
  return timers_.emplace(Timer{deadline_ns, ++timer_count_}, std::move(job)).first->first;
}

bool Loop::run_jobs() {
  {
    const std::lock_guard lock(mailbox_->mutex_);
    running_.swap(mailbox_->jobs_);
  }
  if (running_.empty()) return false;
  for (Job& job : running_) job();
  running_.clear();
  return true;
}

void Loop::wait() {
  if (!wake_.pending()) io_.wait_for_wake(wake_, *waker_);
  if (!timers_.empty()) {
    const std::uint64_t first_ns = timers_.begin()->first.first;
    if (!timer_.pending()) {
      io_.timer(timer_, armed_ns_ = first_ns);
    } else if (first_ns < armed_ns_) {
      io_.cancel(timer_);  // that ends this wait, and the next one sets the timer
    }
  }
  io_.run_once();
}

void Loop::on_timer(std::int32_t) {
  while (!timers_.empty() && timers_.begin()->first.first <= now_ns())
    timers_.extract(timers_.begin()).mapped()();
}

}  // namespace sluice::kafka
