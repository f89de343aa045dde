#include "engine/session/consumer.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "engine/session/runner.h"

namespace sluice::client {

using session::Core;
using session::Done;

namespace {

/// Returns nullptr if a consumer can have these logs and options.
const char* consumer_problem(const std::vector<GroupId>& groups, const ConsumerOptions& options,
                             bool alone, std::optional<GroupId> offsets_group) {
  if (groups.empty() || groups.size() > Consumer::kLogsMax) return "a consumer has 1 to 1024 logs";
  if (offsets_group && std::ranges::binary_search(groups, *offsets_group)) {
    return "the offsets group cannot be a log of a consumer";
  }
  if (options.from && !alone) return "a shared consumer cannot begin at an index";
  if (options.from == Index(0)) return "indexes begin at 1";
  if (options.count_max == 0) return "count_max begins at 1";
  if (options.lease_ms < 200 || options.lease_ms > 3'600'000) {
    return "a lease lasts from 200 ms to an hour";
  }
  if (options.forget_after_ms != 0 && options.forget_after_ms < 1000) {
    return "the age of a name begins at one second";
  }
  return nullptr;
}

}  // namespace

struct Consumer::State {
  ~State() { close(); }

  void close() {
    if (closed.exchange(true)) return;
    (void)owner->runner->post(0, [own = number](Core& core) { core.members().remove(own); });
  }

  /// Runs `begin(member, done)` on the session's thread.
  template <class T, class Begin>
  Future<Outcome<T>> call(Begin begin) const {
    if (problem) return owner->runner->refuse<T>(*problem);
    return promise_of<T>(begin).future();
  }

  template <class T, class Begin>
  Promise<Outcome<T>> promise_of(Begin begin, bool if_full_too = false) const {
    auto run = [own = number, begin](Core& core, Done<T> done) {
      if (session::Member* const member = core.members().find(own))
        return begin(*member, std::move(done));
      done(session::refusal(Errc::kShuttingDown, "the consumer is closed"));
    };
    return owner->runner->promise_of<T>(std::move(run), if_full_too);
  }

  /// Continues last_next, whose batch may be of a log that the consumer has lost. A full session
  /// must not refuse this, or the batch would be skipped.
  Promise<Outcome<Batch>> resume(std::uint32_t wait_ms) const {
    const auto begin = [wait_ms, dropped = *last_next](session::Member& member, Done<Batch> done) {
      auto earlier = dropped.future();
      member.resume(earlier.ready() ? std::optional(earlier.get()) : std::nullopt, wait_ms,
                    std::move(done));
    };
    return promise_of<Batch>(begin, /*if_full_too=*/true);
  }

  std::shared_ptr<Session::State> owner;
  std::uint64_t number = 0;
  std::optional<Error> problem;
  std::atomic<bool> closed = false;
  const std::shared_ptr<session::LossCount> losses = std::make_shared<session::LossCount>(0);
  std::mutex mutex;  // of the members below
  std::optional<Promise<Outcome<Batch>>> last_next;
  std::uint64_t losses_before = 0;  // when last_next began
};

Consumer Session::consumer(GroupId group, ConsumerOptions options) const {
  return join({group}, std::move(options), /*alone=*/true);
}

Consumer Session::shared_consumer(std::vector<GroupId> groups, ConsumerOptions options) const {
  std::ranges::sort(groups);
  groups.erase(std::ranges::unique(groups).begin(), groups.end());
  return join(std::move(groups), std::move(options), /*alone=*/false);
}

Consumer Session::join(std::vector<GroupId> groups, ConsumerOptions options, bool alone) const {
  auto state = std::make_shared<Consumer::State>();
  state->owner = state_;
  state->number = ++state_->consumers;
  state->problem = state_->name_problem(options.name);
  if (state->problem) return Consumer(std::move(state));
  if (const char* const why = consumer_problem(groups, options, alone, state_->offsets_group)) {
    state->problem = Error{Errc::kInvalidRequest, why};
  } else {
    // If the session is closed, each call of the consumer says so.
    (void)state_->runner->post(
        0, [own = state->number, logs = std::move(groups), how = std::move(options), alone,
            losses = state->losses](Core& core) {
          core.members().add(own, logs, how, alone, losses);
        });
  }
  return Consumer(std::move(state));
}

Consumer::Consumer(std::shared_ptr<State> state) : state_(std::move(state)) {}

Future<Outcome<Batch>> Consumer::next(std::uint32_t wait_ms) const {
  const auto begin = [=](session::Member& member, Done<Batch> done) {
    member.next(wait_ms, std::move(done));
  };
  if (state_->problem || state_->closed) return state_->call<Batch>(begin);
  // A later commit would cover a batch that nobody took.
  const std::lock_guard lock(state_->mutex);
  const FutureUse use = state_->last_next ? state_->last_next->use() : FutureUse::kTaken;
  if (use == FutureUse::kHeld) {
    return state_->owner->runner->refuse<Batch>(
        {Errc::kInvalidRequest, "take or drop the future of the earlier next() first"});
  }
  const std::uint64_t losses = *state_->losses;
  const bool has_lost = std::exchange(state_->losses_before, losses) != losses;
  if (use == FutureUse::kTaken) {
    state_->last_next = state_->promise_of<Batch>(begin);
  } else if (has_lost) {
    state_->last_next = state_->resume(wait_ms);
  }
  return state_->last_next->future();
}

Future<Outcome<void>> Consumer::commit(const Offset& offset) const {
  return state_->call<void>(
      [=](session::Member& member, Done<void> done) { member.commit(offset, std::move(done)); });
}

Future<Outcome<std::vector<GroupId>>> Consumer::logs() const {
  using Logs = std::vector<GroupId>;
  return state_->call<Logs>(
      [](session::Member& member, Done<Logs> done) { member.logs(std::move(done)); });
}

Future<Outcome<void>> Consumer::seek(GroupId group, Index to) const {
  const session::Runner& runner = *state_->owner->runner;
  if (to == Index(0)) return runner.refuse<void>({Errc::kInvalidRequest, "indexes begin at 1"});
  const std::lock_guard lock(state_->mutex);
  // The next call would continue that one, and return entries of the old position.
  if (state_->last_next && state_->last_next->use() != FutureUse::kTaken) {
    return runner.refuse<void>(
        {Errc::kInvalidRequest, "take the batch of the earlier next() first"});
  }
  return state_->call<void>(
      [=](session::Member& member, Done<void> done) { member.seek(group, to, std::move(done)); });
}

void Consumer::close() const { state_->close(); }

}  // namespace sluice::client
