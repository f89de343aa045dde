#include "engine/session/log_feed.h"

#include <atomic>
#include <mutex>
#include <utility>

#include "engine/admin/standbys.h"
#include "engine/session/follower.h"
#include "engine/session/runner.h"

namespace sluice::client {

using session::Core;
using session::Done;
using session::Follower;
using LogEvents = std::vector<LogEvent>;

struct LogFeed::State {
  ~State() { close(); }

  void close() {
    if (closed.exchange(true)) return;
    (void)owner->runner->post(0, [own = number](Core& core) { core.remove_follower(own); });
  }

  template <class Call>
  void post(Call call, session::Runner::Urgency urgency) const {
    auto job = [own = number, run = std::move(call)](Core& core) {
      if (Follower* const follower = core.find_follower(own)) run(*follower);
    };
    (void)owner->runner->post(0, std::move(job), urgency);
  }

  std::shared_ptr<Session::State> owner;
  std::uint64_t number = 0;
  bool is_named = false;
  std::atomic<bool> closed = false;
  std::mutex mutex;  // of last_next
  std::optional<Promise<Outcome<LogEvents>>> last_next;
};

LogFeed::LogFeed(std::shared_ptr<State> state) : state_(std::move(state)) {}

Future<Outcome<LogFeed>> Session::follow(std::string prefix, FollowOptions options) const {
  // A future that nobody takes must not keep the session alive.
  return state_->runner->call<LogFeed>(
      [owner = std::weak_ptr(state_), under = std::move(prefix),
       how = std::move(options)](Core& core) mutable -> io::Task<Outcome<LogFeed>> {
        const bool is_named = !how.name.empty();
        auto follower = std::make_unique<Follower>(core.cluster(), core.replay_ends(),
                                                   std::move(under), std::move(how));
        const Outcome<void> opened = co_await follower->open();
        if (!opened) co_return std::unexpected(opened.error());
        const auto alive = core.is_closing() ? nullptr : owner.lock();
        if (!alive) co_return session::refusal(Errc::kShuttingDown, "the session is closed");
        const auto state = std::make_shared<LogFeed::State>();
        state->owner = alive;
        state->number = core.add_follower(std::move(follower));
        state->is_named = is_named;
        co_return LogFeed(state);
      });
}

Future<Outcome<std::vector<Standby>>> Session::standbys() const {
  return state_->runner->call<std::vector<Standby>>(
      [](Core& core) { return admin::list_standbys(core.cluster()); });
}

Future<Outcome<void>> Session::forget_standby(std::string prefix, std::string name) const {
  return state_->runner->call<void>(
      [=](Core& core) { return admin::forget_standby(core.cluster(), prefix, name); });
}

Future<Outcome<LogEvents>> LogFeed::next(std::uint32_t wait_ms) const {
  session::Runner& runner = *state_->owner->runner;
  const std::lock_guard lock(state_->mutex);
  const FutureUse use = state_->last_next ? state_->last_next->use() : FutureUse::kTaken;
  if (use == FutureUse::kHeld) {
    return runner.refuse<LogEvents>(
        {Errc::kInvalidRequest, "take or drop the future of the earlier next() first"});
  }
  const auto begin = [own = state_->number, wait_ms](Core& core, Done<LogEvents> done) {
    if (Follower* const follower = core.find_follower(own))
      return follower->next(wait_ms, std::move(done));
    done(session::refusal(Errc::kShuttingDown, "the feed is closed"));
  };
  if (use == FutureUse::kTaken) state_->last_next = runner.promise_of<LogEvents>(begin);
  return state_->last_next->future();
}

void LogFeed::confirm(const Offset& offset) const {
  if (!state_->is_named) return;
  state_->post([offset](Follower& follower) { follower.confirm(offset.group, offset.next); },
               session::Runner::Urgency::kMayLinger);
}

void LogFeed::seek(std::string name, const Checkpoint& after) const {
  state_->post([log = std::move(name), after](Follower& follower) { follower.seek(log, after); },
               session::Runner::Urgency::kNow);
}

void LogFeed::close() const { state_->close(); }

}  // namespace sluice::client
