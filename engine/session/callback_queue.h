// The callbacks of a session that are due. A thread of the session or Session::poll() runs them.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>

#include "engine/client/future.h"
#include "engine/session/threads.h"

namespace sluice::session {

/// The executor of C's sessions. Their callbacks only queue events, so they run at once. A call
/// returns the refusal of such a full session, so that is seen, and stops no other thread's call.
struct BindingExecutor final : Executor {
  void post(Work work) override { work(); }
};

class CallbackQueue final : public Executor {
 public:
  void post(Work work) override;

  [[nodiscard]] int descriptor() const { return ready_.descriptor(); }
  /// Runs the callbacks that are due now, and returns their number.
  std::size_t poll();
  /// Runs callbacks until stop() was called and none is left. From then on post() runs them itself.
  void run();
  void stop();
  /// Waits until run() has ended.
  void wait();

 private:
  std::mutex mutex_;
  std::deque<Work> due_;
  ReadyFlag ready_;
  bool stopping_ = false;
  bool stopped_ = false;
  std::condition_variable on_stopped_;
};

}  // namespace sluice::session
