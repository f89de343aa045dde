// A value that comes later. Take it in one of three ways, once:
//
//   T value = future.get();                 blocks
//   future.then([](T value) { ... });       calls back
//   T value = co_await future;              in a coroutine of any type that accepts awaitables
//
// Dropping a future does not cancel its request.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <coroutine>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "wire/check.h"

#pragma GCC visibility push(default)
namespace sluice {

/// Decides on which thread callbacks run and coroutines continue.
class Executor {
 public:
  using Work = std::move_only_function<void()>;
  virtual ~Executor() = default;
  /// Runs `work` once, now or later. Any thread calls this. It must neither block nor throw.
  virtual void post(Work work) = 0;
};

/// What its owner has done with a future.
enum class FutureUse : std::uint8_t { kHeld, kTaken, kDropped };

/// Tells the maker of a value that the caller has seen it.
class Receipt {
 public:
  virtual ~Receipt() = default;
  /// Any thread may call it, also more than once.
  virtual void sign() = 0;
};

namespace detail {
template <class T>
struct FutureState {
  std::mutex mutex;
  std::condition_variable changed;
  std::optional<T> value;
  std::move_only_function<void(T)> callback;
  std::shared_ptr<Executor> executor;
  std::atomic<FutureUse> use = FutureUse::kHeld;
  std::shared_ptr<Receipt> receipt;
  std::shared_ptr<Receipt>* relay = nullptr;

  /// Returns the receipt that is to be signed when the value is handed over, or nullptr.
  std::shared_ptr<Receipt> take_receipt() {
    if (relay != nullptr) *relay = std::move(receipt);
    return std::move(receipt);
  }

  /// Precondition: both `value` and `callback` are set, so no other thread uses them.
  void call_back() {
    auto work = [call = std::exchange(callback, nullptr), with = std::move(*value),
                 due = take_receipt()]() mutable {
      if (due) due->sign();
      call(std::move(with));
    };
    executor ? executor->post(std::move(work)) : work();
  }
};
}  // namespace detail

/// One thread at a time uses a future. All functions need valid().
template <class T>
class Future {
 public:
  Future() = default;
  explicit Future(std::shared_ptr<detail::FutureState<T>> state) : state_(std::move(state)) {
    mark(FutureUse::kHeld);
  }
  Future(Future&&) noexcept = default;
  Future& operator=(Future&& other) noexcept {
    Future(std::move(other)).state_.swap(state_);
    return *this;
  }
  ~Future() { mark(FutureUse::kDropped); }

  /// Returns false if the future is empty, or if its value was taken.
  [[nodiscard]] bool valid() const { return state_ != nullptr; }

  /// Returns true if get() would not block.
  [[nodiscard]] bool ready() const {
    SLUICE_CHECK(valid());
    const std::lock_guard lock(state_->mutex);
    return state_->value.has_value();
  }

  /// Waits until ready(), for at most `timeout_ms`. Returns ready().
  [[nodiscard]] bool wait_for(std::uint32_t timeout_ms) const {
    SLUICE_CHECK(valid());
    std::unique_lock lock(state_->mutex);
    return state_->changed.wait_for(lock, std::chrono::milliseconds(timeout_ms),
                                    [this] { return state_->value.has_value(); });
  }

  /// Waits for the value, and takes it.
  [[nodiscard]] T get() {
    SLUICE_CHECK(valid());
    mark(FutureUse::kTaken);
    const auto state = std::move(state_);
    std::unique_lock lock(state->mutex);
    state->changed.wait(lock, [&] { return state->value.has_value(); });
    if (const auto due = state->take_receipt()) due->sign();
    return std::move(*state->value);
  }

  /// Passes the value to `callback`, through the executor of the future's maker. Without an
  /// executor it runs on the thread that sets the value, or here if the value is ready.
  void then(std::move_only_function<void(T)> callback) {
    SLUICE_CHECK(valid());
    mark(FutureUse::kTaken);
    const auto state = std::move(state_);
    std::unique_lock lock(state->mutex);
    state->callback = std::move(callback);
    if (!state->value) return;
    lock.unlock();
    state->call_back();
  }

  /// For code that only passes the value on to the real caller: get() and then() store the value's
  /// receipt in `to`, if it has one, and do not sign it. `to` must live until then.
  void relay_receipt(std::shared_ptr<Receipt>& to) {
    SLUICE_CHECK(valid());
    state_->relay = &to;
  }

  /// The coroutine continues where then() would call back, or at once if the value is ready. It
  /// must not be destroyed while it waits.
  [[nodiscard]] auto operator co_await() {
    struct Awaiter {
      Future future;
      std::optional<T> value;
      [[nodiscard]] bool await_ready() const { return future.ready(); }
      void await_suspend(std::coroutine_handle<> waiter) {
        future.then([this, waiter](T result) {
          value.emplace(std::move(result));
          waiter.resume();
        });
      }
      T await_resume() { return value ? std::move(*value) : future.get(); }
    };
    return Awaiter{std::move(*this), std::nullopt};
  }

 private:
  void mark(FutureUse use) {
    if (state_) state_->use.store(use, std::memory_order_release);
  }

  std::shared_ptr<detail::FutureState<T>> state_;
};

/// The other end of a Future. Call future() once and set() once, on any threads.
template <class T>
class Promise {
 public:
  Promise() : state_(std::make_shared<detail::FutureState<T>>()) {}
  explicit Promise(std::shared_ptr<Executor> executor) : Promise() {
    state_->executor = std::move(executor);
  }

  [[nodiscard]] Future<T> future() const { return Future<T>(state_); }

  /// After kDropped, future() may be called again.
  [[nodiscard]] FutureUse use() const { return state_->use; }

  /// `receipt` is signed when get() returns the value, or when the callback of then() begins.
  void set(T value, std::shared_ptr<Receipt> receipt = nullptr) const {
    const auto state = state_;  // whoever gets the value may destroy this promise
    std::unique_lock lock(state->mutex);
    SLUICE_CHECK(!state->value.has_value());
    state->value.emplace(std::move(value));
    state->receipt = std::move(receipt);
    const bool has_callback = state->callback != nullptr;
    lock.unlock();
    has_callback ? state->call_back() : state->changed.notify_all();
  }

 private:
  std::shared_ptr<detail::FutureState<T>> state_;
};

/// The return type of a coroutine that starts at once and that nobody waits for, for programs
/// without a library of coroutines. An exception that leaves it ends the process.
struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    [[noreturn]] void unhandled_exception() { std::terminate(); }
  };
};

}  // namespace sluice
#pragma GCC visibility pop
