// The threads of a session, and the queue from its callers to its Core.
//
// Appends cross in bundles: a caller fills a slot (slot.h) under one lock, and the session's thread
// takes all slots at once. Other calls are jobs, each of which knows its place among the slots.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "engine/session/callback_queue.h"
#include "engine/session/core.h"
#include "engine/session/failures.h"
#include "engine/session/outcomes.h"
#include "engine/session/session.h"
#include "engine/session/slot.h"
#include "engine/session/threads.h"

namespace sluice::session {

/// Any thread may call its functions. Its own thread keeps it alive until close().
class Runner final : Outcomes::Source {
 public:
  using Job = std::move_only_function<void(Core&)>;
  enum class Urgency : std::uint8_t { kNow, kMayLinger };

  [[nodiscard]] static Outcome<std::shared_ptr<Runner>> start(
      const client::SessionOptions& options);
  ~Runner() override;

  /// Has Core::run() run the task `begin(core)`, unless the session is full or closed.
  template <class T, class Begin>
  [[nodiscard]] Future<Outcome<T>> call(Begin begin) {
    auto run = [own = std::move(begin)](Core& core, Done<T> done) mutable {
      core.run<T>(std::move(own), std::move(done));
    };
    return promise_of<T>(std::move(run)).future();
  }

  /// Runs `begin(core, done)` on the session's thread, unless the session is closed or full.
  template <class T, class Begin>
  [[nodiscard]] Promise<Outcome<T>> promise_of(Begin begin, bool if_full_too = false) {
    const bool counts = !if_full_too && when_full_ == client::WhenFull::kRefuse;
    const std::uint64_t cost_bytes = counts ? kCallBytes : 0;
    const Promise<Outcome<T>> promise = new_promise<T>();
    auto job = [this, cost_bytes, promise, run = std::move(begin)](Core& core) mutable {
      run(core, [this, cost_bytes, kept = std::move(promise)](Outcome<T> outcome) {
        outcomes_->publish();
        release(cost_bytes);
        kept.set(std::move(outcome));
      });
    };
    Outcome<void> taken = post(cost_bytes, std::move(job));
    if (!taken) promise.set(std::unexpected(std::move(taken.error())));
    return promise;
  }

  /// Takes an append, and calls `answer(slot)` to say where its outcome goes. Returns the refusal
  /// of a session that is closed or full.
  template <class Answer>
  [[nodiscard]] Outcome<void> append(Request request, Answer answer) {
    std::string large;  // so that no other caller waits for this copy
    if (request.data.size() > kSlotBytesMax) request.copy = &(large = copy_of(request.data));
    std::unique_lock lock(mutex_, std::defer_lock);
    const Errc code = enter(lock, /*counts=*/request.refusal == nullptr);
    if (code != Errc::kOk) return explain(code);
    std::unique_ptr<Slot> slot = pool_.take();
    slot->fill(request, caller());
    answer(*slot);
    bundle_.push_back(std::move(slot));
    leave(lock, bundle_.back()->cost_bytes, Urgency::kMayLinger);
    return {};
  }

  template <class T>
  [[nodiscard]] Outcome<Future<Outcome<T>>> try_append(const Request& request) {
    Future<Outcome<T>> future;
    auto taken = append(request, [&](Slot& slot) { future = slot.answer_by_future<T>(executor_); });
    if (!taken) return std::unexpected(std::move(taken.error()));
    return future;
  }

  /// An append of the session. A refusal is the value of its future.
  template <class T>
  [[nodiscard]] Future<Outcome<T>> append(const Request& request) {
    auto taken = try_append<T>(request);
    return taken ? std::move(*taken) : refuse_append<T>(request.group, std::move(taken.error()));
  }

  /// For Binding::append().
  [[nodiscard]] bool append_tagged(const Request& request, std::uint64_t tag) {
    return append(request, [tag](Slot& slot) { slot.answer_by_tag(tag); }).has_value();
  }

  /// The future is ready at once. The failure takes the append's place in the order of the calls.
  template <class T>
  [[nodiscard]] Future<Outcome<T>> refuse_append(GroupId group, Error error) {
    const Promise<Outcome<T>> promise = new_promise<T>();
    promise.set(std::unexpected(error), note_refusal(group, error));
    return promise.future();
  }

  template <class T, class Begin>
  [[nodiscard]] Future<Outcome<T>> call_if_full_too(Begin begin) {
    return promise_of<T>(std::move(begin), /*if_full_too=*/true).future();
  }

  [[nodiscard]] Future<Outcome<void>> flush();
  [[nodiscard]] Future<Outcome<void>> room();

  template <class T>
  [[nodiscard]] Future<Outcome<T>> refuse(Error error) const {
    const Promise<Outcome<T>> promise = new_promise<T>();
    promise.set(std::unexpected(std::move(error)));
    return promise.future();
  }

  /// A job without a cost is taken also by a full session.
  Outcome<void> post(std::uint64_t cost_bytes, Job job, Urgency urgency = Urgency::kNow);
  /// From now on all threads count as one caller (failures.h). Call it before the first append.
  void merge_callers() { only_caller_ = std::make_shared<char>(); }
  void close();
  /// Call it after close(). Unless it has returned a failure, the destructor prints that.
  [[nodiscard]] std::optional<Error> report_failure();
  /// Returns the queue of SessionOptions::polled, or nullptr.
  [[nodiscard]] std::shared_ptr<CallbackQueue> polled() const;

 private:
  struct Posted {
    Job job;
    std::size_t slots_before;  // in bundle_
  };

  template <class T>
  [[nodiscard]] Promise<Outcome<T>> new_promise() const {
    return Promise<Outcome<T>>(process_.is_in_child() ? nullptr : executor_);
  }

  [[nodiscard]] const Caller& caller() const { return only_caller_ ? only_caller_ : this_caller(); }
  [[nodiscard]] std::shared_ptr<Receipt> note_refusal(GroupId group, const Error& error);
  /// Takes the lock, waits for room if the session does so, and returns why a call is refused.
  [[nodiscard]] Errc enter(std::unique_lock<std::mutex>& lock, bool counts);
  [[nodiscard]] std::unexpected<Error> explain(Errc code) const;
  /// Counts a call that was added, and releases the lock.
  void leave(std::unique_lock<std::mutex>& lock, std::uint64_t cost_bytes, Urgency urgency);
  /// Needs the lock.
  [[nodiscard]] bool is_full() const { return taken_bytes_ - released_bytes_ >= bytes_max_; }
  void release(std::uint64_t cost_bytes) override { released_bytes_ += cost_bytes; }
  void give_back(SlotPool::Slots& slots) override;
  void run();
  void begin(Slot& slot);
  void offer_room();

  const ProcessMark process_;
  std::uint64_t bytes_max_ = 0;
  client::WhenFull when_full_{};
  std::uint32_t linger_us_ = 0;
  Caller only_caller_;
  std::atomic<std::uint64_t> released_bytes_ = 0;
  std::atomic<bool> has_reported_ = false;
  std::vector<Done<void>> want_room_;  // of the session's thread
  alignas(64) Failures failures_;      // likewise; it writes this line for each append
  std::optional<Outcomes> outcomes_;   // likewise
  alignas(64) std::shared_ptr<Executor> executor_;
  std::shared_ptr<CallbackQueue> callbacks_;  // nullptr: the executor is the caller's
  bool polled_ = false;
  std::unique_ptr<Core> core_;

  /// Of Core::wake(). Under mutex_, the woken thread would at once wait for the one that wakes it.
  std::mutex wake_mutex_;
  alignas(64) std::mutex mutex_;  // of the members below
  std::uint64_t taken_bytes_ = 0;
  SlotPool pool_;
  SlotPool::Slots bundle_;
  std::vector<Posted> inbox_;
  bool woken_ = false;    // for bundle_ and inbox_
  bool lingers_ = false;  // the thread looks at them within linger_us_, also without a wake-up
  std::condition_variable on_room_;
  bool closing_ = false;
  bool closed_ = false;
  std::condition_variable on_closed_;
  std::thread::id network_id_;
  std::optional<std::thread::id> callback_id_;
  std::thread network_thread_;
  std::thread callback_thread_;
};

}  // namespace sluice::session

namespace sluice::client {

/// The handles of a session share it. The session's threads do not, so the last handle closes.
struct Session::State {
  ~State();
  /// Returns why `name` cannot have offsets.
  [[nodiscard]] static std::optional<Error> name_problem(const std::string& name);

  std::shared_ptr<session::Runner> runner;
  std::optional<GroupId> offsets_group;
  std::atomic<std::uint64_t> consumers = 0;
};

}  // namespace sluice::client
