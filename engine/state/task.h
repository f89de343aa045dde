// Sequences of operations on an Io, as coroutines. The work on snapshot files is rare and has many
// steps, so here plain sequences are worth an allocation each.
#pragma once

#include <coroutine>
#include <cstdint>
#include <exception>
#include <utility>

#include "engine/io/io.h"

namespace sluice::state {

/// One operation: submit `completion`, and await done().
class Operation {
 public:
  io::Completion completion{io::Completion::bind<&Operation::on_done>(this)};

  struct Awaiter {
    Operation* operation;
    [[nodiscard]] bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> waiter) const { operation->waiter_ = waiter; }
    std::int32_t await_resume() const { return operation->result_; }
  };
  [[nodiscard]] Awaiter done() { return {this}; }

 private:
  void on_done(std::int32_t result) {
    result_ = result;
    waiter_.resume();
  }
  std::coroutine_handle<> waiter_;
  std::int32_t result_ = 0;
};

/// A coroutine that begins at once. Its result is 0 or an errno. Keep it until it is done().
class [[nodiscard]] Task {
 public:
  struct promise_type {
    struct Return : std::suspend_always {
      std::coroutine_handle<> await_suspend(std::coroutine_handle<promise_type> self) noexcept {
        return self.promise().waiter;
      }
    };
    Task get_return_object() { return Task(*this); }
    std::suspend_never initial_suspend() noexcept { return {}; }
    Return final_suspend() noexcept { return {}; }
    void return_value(int result) { error = result; }
    [[noreturn]] void unhandled_exception() { std::terminate(); }

    std::coroutine_handle<> waiter = std::noop_coroutine();
    int error = 0;
  };

  Task() = default;
  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  Task& operator=(Task&& other) noexcept {
    std::swap(handle_, other.handle_);
    return *this;
  }
  ~Task() {
    if (handle_) handle_.destroy();
  }

  [[nodiscard]] bool done() const { return !handle_ || handle_.done(); }
  /// Runs the Io until the task is done. Not on the thread of a shard.
  int wait(io::Io& io) const {
    while (!done()) io.run_once();
    return await_resume();
  }

  [[nodiscard]] bool await_ready() const { return done(); }
  void await_suspend(std::coroutine_handle<> waiter) const { handle_.promise().waiter = waiter; }
  int await_resume() const { return handle_.promise().error; }

 private:
  explicit Task(promise_type& promise)
      : handle_(std::coroutine_handle<promise_type>::from_promise(promise)) {}
  std::coroutine_handle<promise_type> handle_;
};

}  // namespace sluice::state
