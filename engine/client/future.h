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
/// Each side announces its part in `flags`, and the second one acts. Only a wait takes the lock.
template <class T>
struct FutureState {
  static constexpr unsigned kSet = 1, kCallsBack = 2, kWaits = 4;

  std::atomic<unsigned> flags = 0;
  std::atomic<FutureUse> use = FutureUse::kHeld;
  std::atomic<bool> is_spent = false;  // the value has left it
  std::shared_ptr<Receipt> receipt;
  std::shared_ptr<Receipt>* relay = nullptr;
  std::optional<T> value;
  std::move_only_function<void(T)> callback;
  std::shared_ptr<Executor> executor;
  std::mutex mutex;
  std::condition_variable changed;

  [[nodiscard]] bool has(unsigned flag) const {
    return (flags.load(std::memory_order_acquire) & flag) != 0;
  }
  /// Returns the earlier flags.
  unsigned raise(unsigned flag) { return flags.fetch_or(flag, std::memory_order_acq_rel); }

  [[nodiscard]] std::unique_lock<std::mutex> begin_wait() {
    std::unique_lock lock(mutex);
    raise(kWaits);
    return lock;
  }
  void wake() {
    mutex.lock();  // the waiter may be between its check and its wait
    mutex.unlock();
    changed.notify_all();
  }

  [[nodiscard]] T take() {
    if (relay != nullptr) *relay = std::move(receipt);
    if (const auto due = std::move(receipt)) due->sign();
    T taken = std::move(*value);
    is_spent.store(true, std::memory_order_release);
    return taken;
  }

  /// Precondition: both kSet and kCallsBack. The work is small enough to need no allocation.
  [[nodiscard]] static Executor::Work work_of(std::shared_ptr<FutureState> state) {
    return [own = std::move(state)] {
      auto call = std::exchange(own->callback, nullptr);
      call(own->take());
    };
  }
  static void call_back(const std::shared_ptr<FutureState>& state) {
    const auto runs_it = std::move(state->executor);  // its own work must not keep it alive
    runs_it ? runs_it->post(work_of(state)) : work_of(state)();
  }

  /// For the maker, after kSet: prepares it for another value, unless its future may still use it.
  [[nodiscard]] bool renew() {
    if (!is_spent.load(std::memory_order_acquire) &&
        use.load(std::memory_order_acquire) != FutureUse::kDropped)
      return false;
    flags.store(0, std::memory_order_relaxed);
    is_spent.store(false, std::memory_order_relaxed);
    relay = nullptr;
    return true;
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
    return state_->has(State::kSet);
  }

  /// Waits until ready(), for at most `timeout_ms`. Returns ready().
  [[nodiscard]] bool wait_for(std::uint32_t timeout_ms) const {
    if (ready()) return true;
    auto lock = state_->begin_wait();
    return state_->changed.wait_for(lock, std::chrono::milliseconds(timeout_ms),
                                    [this] { return ready(); });
  }

  /// Waits for the value, and takes it.
  [[nodiscard]] T get() {
    SLUICE_CHECK(valid());
    mark(FutureUse::kTaken);
    const auto state = std::move(state_);
    if (!state->has(State::kSet)) {
      auto lock = state->begin_wait();
      state->changed.wait(lock, [&] { return state->has(State::kSet); });
    }
    return state->take();
  }

  /// Passes the value to `callback`, through the executor of the future's maker. Without an
  /// executor it runs on the thread that sets the value, or here if the value is ready.
  void then(std::move_only_function<void(T)> callback) {
    SLUICE_CHECK(valid());
    mark(FutureUse::kTaken);
    const auto state = std::move(state_);
    state->callback = std::move(callback);
    if (state->raise(State::kCallsBack) & State::kSet) State::call_back(state);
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
  using State = detail::FutureState<T>;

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
    SLUICE_CHECK(!state->has(State::kSet));
    state->value.emplace(std::move(value));
    state->receipt = std::move(receipt);
    const unsigned before = state->raise(State::kSet);
    if (before & State::kCallsBack) return State::call_back(state);
    if (before & State::kWaits) state->wake();
  }

 private:
  using State = detail::FutureState<T>;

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
