// Lets tasks wait until another one has made progress.
#pragma once

#include <coroutine>
#include <utility>
#include <vector>

namespace sluice::names {

/// After a task that waits was destroyed, wake_all() must not be called any more.
class Signal {
 public:
  struct Awaiter {
    Signal* signal;
    [[nodiscard]] bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> task) const { signal->tasks_.push_back(task); }
    void await_resume() const {}
  };
  [[nodiscard]] Awaiter wait() { return {this}; }
  /// They go on inside this call, in the order in which they came.
  void wake_all() {
    for (const std::coroutine_handle<> task : std::exchange(tasks_, {})) task.resume();
  }

 private:
  std::vector<std::coroutine_handle<>> tasks_;
};

}  // namespace sluice::names
