// Slow procedures with many steps, as coroutines on the thread of an Io. Each costs an allocation,
// so Raft, the group commit and the append path use none.
//
// In `do { } while (co_await ...)`, GCC lets `continue` skip the condition. tests/layering refuses
// such a loop.
#pragma once

#include <coroutine>
#include <cstdint>
#include <exception>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "engine/io/io.h"

// GCC takes the frame of a coroutine for a class that other files could name.
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif

namespace sluice::io {

/// One operation of an Io: submit `completion`, and await done(). Its task must not be destroyed
/// meanwhile.
class Operation {
 public:
  Completion completion{Completion::bind<&Operation::on_done>(this)};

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

enum class OnThrow : std::uint8_t {
  kPassOn,     // to whoever takes the result
  kTerminate,  // for tasks whose result may never be taken
};

template <class T>
struct TaskValue {
  void return_value(T result) { value.emplace(std::move(result)); }
  T take() { return std::move(*value); }
  std::optional<T> value;
};

template <>
struct TaskValue<void> {
  void return_void() {}
  void take() {}
};

/// A coroutine that begins at once, and runs until it must wait. So tasks that are made one after
/// the other run concurrently. Destroying one cancels it where it waits.
///
/// A parameter that is a reference must live as long as the task, and so must a lambda's captures.
template <class T = void, OnThrow kOnThrow = OnThrow::kPassOn>
class [[nodiscard]] Task {
 public:
  struct promise_type : TaskValue<T> {
    struct Return : std::suspend_always {
      std::coroutine_handle<> await_suspend(std::coroutine_handle<promise_type> self) noexcept {
        return self.promise().waiter;
      }
    };
    Task get_return_object() { return Task(*this); }
    std::suspend_never initial_suspend() noexcept { return {}; }
    Return final_suspend() noexcept { return {}; }
    void unhandled_exception() {
      if constexpr (kOnThrow == OnThrow::kTerminate) std::terminate();
      thrown = std::current_exception();
    }

    std::coroutine_handle<> waiter = std::noop_coroutine();
    std::exception_ptr thrown;
  };

  /// An empty task is done, and has no result.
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
  /// Moves the result out of a task that is done, or throws its exception.
  T result() const {
    SLUICE_CHECK(handle_ && handle_.done());
    if (handle_.promise().thrown) std::rethrow_exception(handle_.promise().thrown);
    return handle_.promise().take();
  }
  /// Runs the Io until the task is done. Not on the thread of a shard.
  T wait(Io& io) const {
    while (!done()) io.run_once();
    return result();
  }

  [[nodiscard]] bool await_ready() const { return done(); }
  void await_suspend(std::coroutine_handle<> waiter) const { handle_.promise().waiter = waiter; }
  T await_resume() const { return result(); }

 private:
  explicit Task(promise_type& promise)
      : handle_(std::coroutine_handle<promise_type>::from_promise(promise)) {}
  std::coroutine_handle<promise_type> handle_;
};

/// Work of a node on its files. The result is 0 or an errno.
using FileTask = Task<int, OnThrow::kTerminate>;

/// Returns the results in the order of the tasks.
template <class T>
Task<std::vector<T>> when_all(std::vector<Task<T>> tasks) {
  std::vector<T> results;
  results.reserve(tasks.size());
  for (Task<T>& task : tasks) results.push_back(co_await task);
  co_return results;
}

/// Returns the results of `begin(0)` to `begin(count - 1)`. At most `width` of these tasks exist at
/// a time, and a slow one holds up no other.
template <class Begin, class T = decltype(std::declval<Begin&>()(std::size_t{}).result())>
Task<std::vector<T>> when_each(std::size_t count, std::size_t width, Begin begin) {
  SLUICE_CHECK(width > 0);
  std::vector<std::optional<T>> slots(count);
  std::size_t next = 0;
  const auto work = [&]() -> Task<> {
    while (next < count) {
      const std::size_t own = next++;
      slots[own].emplace(co_await begin(own));
    }
  };
  std::vector<Task<>> workers;
  while (workers.size() < width && next < count) workers.push_back(work());
  for (Task<>& worker : workers) co_await worker;
  std::vector<T> results;
  results.reserve(count);
  for (std::optional<T>& slot : slots) results.push_back(std::move(*slot));
  co_return results;
}

}  // namespace sluice::io
