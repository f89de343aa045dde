// The threads of a session, and the queue from its callers to its Core.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "engine/session/callback_queue.h"
#include "engine/session/core.h"
#include "engine/session/failures.h"
#include "engine/session/session.h"
#include "engine/session/threads.h"

namespace sluice::session {

/// Any thread may call its functions. Its own thread keeps it alive until close().
class Runner {
 public:
  using Job = std::move_only_function<void(Core&)>;
  enum class Urgency : std::uint8_t { kNow, kMayLinger };
  /// What a call counts for, beside its data.
  static constexpr std::uint64_t kCallBytes = 512;

  [[nodiscard]] static Outcome<std::shared_ptr<Runner>> start(
      const client::SessionOptions& options);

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
        held_bytes_ -= cost_bytes;
        kept.set(std::move(outcome));
      });
    };
    Outcome<void> taken = post(cost_bytes, std::move(job));
    if (!taken) promise.set(std::unexpected(std::move(taken.error())));
    return promise;
  }

  /// Runs `begin(core, done)` for an append of the session, unless a failure has stopped the log.
  template <class T, class Begin>
  [[nodiscard]] Future<Outcome<T>> append(GroupId group, std::uint64_t data_bytes,
                                          bool has_condition, Begin begin) {
    auto taken = try_append<T>(
        data_bytes + kCallBytes,
        [this, group, run = std::move(begin)](Core& core, const Call& call, Done<T> done) mutable {
          if (failures_.stops(group, call)) return done(refusal(Errc::kSequenceGap, ""));
          run(core, std::move(done));
        },
        [group, has_condition](Failures& failures, const Call& call, Error& error) {
          return failures.add(group, call, error, has_condition);
        });
    return taken ? std::move(*taken) : refuse_append<T>(group, std::move(taken.error()));
  }

  /// The future is ready at once. The failure takes the append's place in the order of the calls.
  template <class T>
  [[nodiscard]] Future<Outcome<T>> refuse_append(GroupId group, Error error) {
    const Promise<Outcome<T>> promise = new_promise<T>();
    promise.set(std::unexpected(error), note_refusal(group, error));
    return promise.future();
  }

  /// Runs `begin(core, call, done)`. `note(failures, call, error)` returns the receipt of a
  /// failure. A refusal is returned, and is not the value of a future.
  template <class T, class Begin, class Note>
  [[nodiscard]] Outcome<Future<Outcome<T>>> try_append(std::uint64_t cost_bytes, Begin begin,
                                                       Note note) {
    const Promise<Outcome<T>> result = new_promise<T>();
    auto job = [this, cost_bytes, made_at = Failures::now(), promise = result,
                run = std::move(begin), note = std::move(note)](Core& core) mutable {
      const Call call{made_at, failures_.next_number()};
      run(core, call,
          [this, cost_bytes, call, kept = std::move(promise),
           on_failure = std::move(note)](Outcome<T> outcome) {
            held_bytes_ -= cost_bytes;
            auto receipt = outcome ? nullptr : on_failure(failures_, call, outcome.error());
            kept.set(std::move(outcome), std::move(receipt));
          });
    };
    auto taken = post(cost_bytes, std::move(job), Urgency::kMayLinger);
    if (!taken) return std::unexpected(std::move(taken.error()));
    return result.future();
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
  void close();
  /// Call it after close().
  [[nodiscard]] std::optional<Error> first_failure(Failures::Which which) const;
  /// Returns the queue of SessionOptions::polled, or nullptr.
  [[nodiscard]] std::shared_ptr<CallbackQueue> polled() const;

 private:
  template <class T>
  [[nodiscard]] Promise<Outcome<T>> new_promise() const {
    return Promise<Outcome<T>>(process_.is_in_child() ? nullptr : executor_);
  }

  [[nodiscard]] std::shared_ptr<Receipt> note_refusal(GroupId group, const Error& error);
  void run();
  void offer_room();

  const ProcessMark process_;
  std::uint64_t bytes_max_ = 0;
  client::WhenFull when_full_{};
  std::uint32_t linger_us_ = 0;
  std::atomic<std::uint64_t> held_bytes_ = 0;
  std::vector<Done<void>> want_room_;  // of the session's thread
  Failures failures_;                  // likewise
  std::shared_ptr<Executor> executor_;
  std::shared_ptr<CallbackQueue> callbacks_;  // nullptr: the executor is the caller's
  bool polled_ = false;
  std::unique_ptr<Core> core_;

  std::mutex mutex_;  // of the members below, and of Core::wake()
  std::vector<Job> inbox_;
  bool woken_ = false;    // for the jobs in inbox_
  bool lingers_ = false;  // the thread looks into inbox_ within linger_us_, also without a wake-up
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
  std::atomic<bool> was_closed = false;  // by close(), which has reported the failures
};

}  // namespace sluice::client
