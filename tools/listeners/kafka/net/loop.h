// What runs on the listener's thread beside its sockets: timers, and jobs from any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "engine/io/io.h"

namespace sluice::kafka {

inline constexpr std::uint64_t kMsNs = 1'000'000;

using Job = std::move_only_function<void()>;

/// It may outlive its Loop.
class Mailbox {
 public:
  /// Runs `job` on the loop's thread, never inside this call. After the loop's end, it drops `job`.
  ///
  /// Thread    Any.
  void post(Job job);

 private:
  friend class Loop;
  std::mutex mutex_;
  std::vector<Job> jobs_;
  io::Waker* waker_ = nullptr;  // null after the end
  std::thread::id home_;
};

class Loop {
 public:
  /// Names a timer: its time, and a number.
  using Timer = std::pair<std::uint64_t, std::uint64_t>;

  explicit Loop(io::Io& io);

  [[nodiscard]] io::Io& io() const { return io_; }
  [[nodiscard]] io::Waker& waker() const { return *waker_; }
  [[nodiscard]] const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }
  [[nodiscard]] std::uint64_t now_ns() const { return io_.now_ns(); }

  /// Makes the calling thread the loop's thread.
  void begin();
  /// Drops all jobs and timers. The Io must run until their operations have ended.
  void end();

  Timer at(std::uint64_t deadline_ns, Job job);
  /// Does nothing if the timer has run.
  void cancel(const Timer& timer) { timers_.erase(timer); }

  /// Runs the jobs that are posted. Returns false if there were none.
  bool run_jobs();
  /// Sleeps until an operation, a job or a timer is due, and runs the handlers and timers.
  void wait();

 private:
  void on_wake(std::int32_t) {}
  void on_timer(std::int32_t result);

  io::Io& io_;
  std::unique_ptr<io::Waker> waker_;
  std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
  std::vector<Job> running_;
  std::map<Timer, Job> timers_;
  std::uint64_t timer_count_ = 0;
  std::uint64_t armed_ns_ = 0;
  io::Completion wake_ = io::Completion::bind<&Loop::on_wake>(this);
  io::Completion timer_ = io::Completion::bind<&Loop::on_timer>(this);
};

}  // namespace sluice::kafka
