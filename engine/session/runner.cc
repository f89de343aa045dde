#include "engine/session/runner.h"

#include <string>
#include <system_error>

namespace sluice::session {
namespace {

/// With fewer appends in flight, their callers probably wait for them.
constexpr std::size_t kLingerAppendsMin = 32;

void end_thread(std::thread& thread) {
  if (!thread.joinable()) return;
  thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
}

}  // namespace

Outcome<std::shared_ptr<Runner>> Runner::start(const client::SessionOptions& options) {
  const auto self = std::make_shared<Runner>();
  self->bytes_max_ = options.client.inflight_bytes_max;
  self->when_full_ = options.when_full;
  self->linger_us_ = options.linger_us;
  self->polled_ = options.polled;
  self->executor_ = options.executor;
  self->core_ = std::make_unique<Core>();
  if (auto opened = self->core_->open(options); !opened) return std::unexpected(opened.error());
  try {
    if (!self->executor_) self->executor_ = self->callbacks_ = std::make_shared<CallbackQueue>();
    if (self->callbacks_ && !self->polled_) {
      self->callback_thread_ =
          start_thread("sluice-callback", [queue = self->callbacks_] { queue->run(); });
      self->callback_id_ = self->callback_thread_.get_id();
    }
    self->network_thread_ = start_thread("sluice-session", [self] { self->run(); });
    self->network_id_ = self->network_thread_.get_id();
  } catch (const std::system_error& error) {
    self->closed_ = true;
    self->close();
    return refusal(Errc::kIo, std::string("cannot start a session: ") + error.what());
  }
  return self;
}

Outcome<void> Runner::post(std::uint64_t cost_bytes, Job job, Urgency urgency) {
  if (process_.is_in_child()) {
    return refusal(Errc::kShuttingDown,
                   "the session belongs to the parent process: open a new one");
  }
  std::unique_lock lock(mutex_);
  if (cost_bytes > 0 && when_full_ == client::WhenFull::kWait &&
      std::this_thread::get_id() != network_id_) {
    on_room_.wait(lock, [this] { return closing_ || held_bytes_ < bytes_max_; });
  }
  if (closing_) return refusal(Errc::kShuttingDown, "the session is closed");
  // The last call may pass the bound. So a large entry is not refused for ever.
  if (cost_bytes > 0 && held_bytes_ >= bytes_max_) {
    return refusal(Errc::kOverloaded, "the calls in flight have reached inflight_bytes_max, " +
                                          std::to_string(bytes_max_) + ": wait for some of them");
  }
  inbox_.push_back(std::move(job));
  held_bytes_ += cost_bytes;
  const bool may_wait = lingers_ && urgency == Urgency::kMayLinger;
  if (!may_wait && !std::exchange(woken_, true)) core_->wake();
  return {};
}

std::shared_ptr<Receipt> Runner::note_refusal(GroupId group, const Error& error) {
  if (error.code == Errc::kOverloaded && dynamic_cast<BindingExecutor*>(executor_.get()) != nullptr)
    return nullptr;
  const auto failure = Failures::refusal_of(error);
  auto job = [this, group, failure, made_at = Failures::now()](Core&) {
    failures_.add(group, {made_at, failures_.next_number()}, failure);
  };
  return post(0, std::move(job), Urgency::kMayLinger) ? failure : nullptr;
}

Future<Outcome<void>> Runner::flush() {
  const Promise<Outcome<void>> promise = new_promise<void>();
  Outcome<void> taken = post(0, [this, promise, made_at = Failures::now()](Core& core) {
    core.flush([this, promise, call = Call{made_at, failures_.next_number()}](Outcome<void> done) {
      auto report = failures_.report(call);
      if (!report) return promise.set(std::move(done));
      promise.set(std::unexpected(std::move(report->error)), std::move(report->receipt));
    });
  });
  if (!taken) promise.set(std::move(taken));
  return promise.future();
}

Future<Outcome<void>> Runner::room() {
  return call_if_full_too<void>(
      [this](Core&, Done<void> done) { want_room_.push_back(std::move(done)); });
}

void Runner::offer_room() {
  if (held_bytes_ >= bytes_max_) return;
  for (Done<void>& done : std::exchange(want_room_, {})) done({});
  if (when_full_ != client::WhenFull::kWait) return;
  const std::lock_guard lock(mutex_);  // a caller may be between its check and its wait
  on_room_.notify_all();
}

void Runner::run() {
  std::vector<Job> jobs;
  for (bool closing = false, lingers = false; !closing;) {
    core_->turn(lingers ? linger_us_ : 0);
    {
      const std::lock_guard lock(mutex_);
      jobs.swap(inbox_);
      closing = closing_;
      woken_ = false;
      lingers_ = lingers =
          linger_us_ != 0 && !jobs.empty() && core_->appends_open() >= kLingerAppendsMin;
    }
    for (Job& job : jobs) job(*core_);
    jobs.clear();
    if (!closing) core_->step();
    offer_room();
  }
  core_->close();
  for (Done<void>& done : want_room_) done(refusal(Errc::kShuttingDown, "the session is closed"));
  SLUICE_CHECK(held_bytes_ == 0);  // each call has had its outcome, once
  core_.reset();
  const std::lock_guard lock(mutex_);
  closed_ = true;
  on_closed_.notify_all();
}

void Runner::close() {
  if (process_.is_in_child()) return;
  std::unique_lock lock(mutex_);
  if (!std::exchange(closing_, true)) core_->wake();
  on_room_.notify_all();
  // An executor of the caller may run callbacks on the session's own thread.
  if (std::this_thread::get_id() != network_id_) on_closed_.wait(lock, [this] { return closed_; });
  std::thread network = std::move(network_thread_);
  std::thread callback = std::move(callback_thread_);
  const std::shared_ptr<CallbackQueue> queue = callbacks_;
  const bool runs_here = polled_ && queue;
  const bool waits = callback_id_ && callback_id_ != std::this_thread::get_id();
  lock.unlock();
  end_thread(network);
  if (queue) queue->stop();
  runs_here ? queue->run() : end_thread(callback);
  if (waits) queue->wait();  // an earlier close() may have taken the thread
}

std::optional<Error> Runner::first_failure(Failures::Which which) const {
  return process_.is_in_child() ? std::nullopt : failures_.first(which);
}

std::shared_ptr<CallbackQueue> Runner::polled() const {
  return polled_ && !process_.is_in_child() ? callbacks_ : nullptr;
}

}  // namespace sluice::session
