// The callbacks of a session that are due. A thread of the session or Session::poll() runs them.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <span>
#include <utility>

#include "engine/client/future.h"
#include "engine/session/threads.h"

namespace sluice::session {

class CallbackQueue final : public Executor {
 public:
  /// `on_wake` is for an event loop that cannot wait for descriptor(). It must not block.
  explicit CallbackQueue(std::function<void()> on_wake = {}) : on_wake_(std::move(on_wake)) {}

  void post(Work work) override {
    add({&work, 1});
    wake();
  }
  /// A thread that waits may not notice these until wake().
  void add(std::span<Work> works);
  void wake();

  [[nodiscard]] int descriptor() const { return ready_.descriptor(); }
  /// Runs the callbacks that are due now, and returns their number.
  std::size_t poll();
  /// Runs callbacks until stop() was called and none is left. From then on post() runs them itself.
  void run();
  void stop();
  /// Waits until run() has ended.
  void wait();

 private:
  const std::function<void()> on_wake_;
  std::mutex mutex_;
  std::deque<Work> due_;
  ReadyFlag ready_;
  bool stopping_ = false;
  bool stopped_ = false;
  std::condition_variable on_stopped_;
};

}  // namespace sluice::session
