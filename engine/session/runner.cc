#include "engine/session/runner.h"

#include <string>
#include <system_error>

#include "wire/prefetch.h"

namespace sluice::session {
namespace {

/// With fewer appends in flight, their callers probably wait for them.
constexpr std::size_t kLingerAppendsMin = 32;
constexpr std::size_t kPrefetchSlots = 4;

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
    Outcomes::Source& source = *self;
    self->outcomes_.emplace(source, self->failures_, self->executor_.get());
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

Runner::~Runner() {
  if (!has_reported_ && !process_.is_in_child()) failures_.abandon();
}

Outcome<void> Runner::post(std::uint64_t cost_bytes, Job job, Urgency urgency) {
  std::unique_lock lock(mutex_, std::defer_lock);
  if (const Errc code = enter(lock, cost_bytes > 0); code != Errc::kOk) return explain(code);
  inbox_.push_back({std::move(job), bundle_.size()});
  leave(lock, cost_bytes, urgency);
  return {};
}

Errc Runner::enter(std::unique_lock<std::mutex>& lock, bool counts) {
  if (process_.is_in_child()) return Errc::kShuttingDown;
  lock.lock();
  if (counts && when_full_ == client::WhenFull::kWait && std::this_thread::get_id() != network_id_)
    on_room_.wait(lock, [this] { return closing_ || !is_full(); });
  if (closing_) return Errc::kShuttingDown;
  // The last call may pass the bound. So a large entry is not refused for ever.
  return counts && is_full() ? Errc::kOverloaded : Errc::kOk;
}

std::unexpected<Error> Runner::explain(Errc code) const {
  if (code == Errc::kOverloaded) {
    return refusal(code, "the calls in flight have reached inflight_bytes_max, " +
                             std::to_string(bytes_max_) + ": wait for some of them");
  }
  return refusal(code, process_.is_in_child()
                           ? "the session belongs to the parent process: open a new one"
                           : "the session is closed");
}

void Runner::leave(std::unique_lock<std::mutex>& lock, std::uint64_t cost_bytes, Urgency urgency) {
  taken_bytes_ += cost_bytes;
  const bool may_wait = lingers_ && urgency == Urgency::kMayLinger;
  if (may_wait || std::exchange(woken_, true)) return lock.unlock();
  const std::lock_guard waking(wake_mutex_);
  lock.unlock();
  core_->wake();
}

void Runner::give_back(SlotPool::Slots& slots) {
  const std::lock_guard lock(mutex_);
  pool_.give_back(slots);
}

std::shared_ptr<Receipt> Runner::note_refusal(GroupId group, const Error& error) {
  if (error.code == Errc::kOverloaded && dynamic_cast<Binding*>(executor_.get()) != nullptr)
    return nullptr;
  const auto failure = Failures::refusal_of(error);
  Job job = [this, group, failure, caller = caller(), made_at = Failures::now()](Core&) {
    failures_.add(group, {caller, made_at, failures_.next_number()}, failure);
  };
  return post(0, std::move(job), Urgency::kMayLinger) ? failure : nullptr;
}

Future<Outcome<void>> Runner::flush() {
  const Promise<Outcome<void>> promise = new_promise<void>();
  auto job = [this, promise, caller = caller(), made_at = Failures::now()](Core& core) {
    const Call call{caller, made_at, failures_.next_number()};
    core.flush([this, promise, call](Outcome<void> done) {
      outcomes_->publish();
      auto report = failures_.report(call);
      if (!report) return promise.set(std::move(done));
      promise.set(std::unexpected(std::move(report->error)), std::move(report->receipt));
    });
  };
  Outcome<void> taken = post(0, std::move(job));
  if (!taken) promise.set(std::move(taken));
  return promise.future();
}

Future<Outcome<void>> Runner::room() {
  return call_if_full_too<void>(
      [this](Core&, Done<void> done) { want_room_.push_back(std::move(done)); });
}

void Runner::offer_room() {
  if (want_room_.empty() && when_full_ != client::WhenFull::kWait) return;
  {
    const std::lock_guard lock(mutex_);
    if (is_full()) return;
  }
  on_room_.notify_all();
  for (Done<void>& done : std::exchange(want_room_, {})) done({});
}

void Runner::begin(Slot& slot) {
  if (slot.refusal) return slot.fail(slot.writer->stop(*slot.refusal));
  if (slot.writer) return core_->watch(slot.writer).append(slot);
  if (slot.is_behind_failure()) return slot.fail({Errc::kSequenceGap, ""});
  if (core_->is_offsets_group(slot.group)) return slot.fail(offsets_are_private(slot.group));
  if (slot.many && slot.many->parts.empty()) return slot.succeed({});
  core_->writer(slot.group).append(slot);
}

void Runner::run() {
  SlotPool::Slots bundle;
  std::vector<Posted> jobs;
  const auto publish = [this] { outcomes_->publish(); };
  for (bool closing = false, lingers = false; !closing;) {
    core_->turn(lingers ? linger_us_ : 0);
    publish();
    {
      const std::lock_guard lock(mutex_);
      bundle.swap(bundle_);
      jobs.swap(inbox_);
      closing = closing_;
      woken_ = false;
      lingers_ = lingers = linger_us_ != 0 && !(bundle.empty() && jobs.empty()) &&
                           core_->appends_open() >= kLingerAppendsMin;
    }
    std::size_t begun = 0;
    const auto begin_up_to = [&](std::size_t end) {
      for (; begun < end; ++begun) {
        if (begun + 2 * kPrefetchSlots < end) prefetch_object(*bundle[begun + 2 * kPrefetchSlots]);
        if (begun + kPrefetchSlots < end) bundle[begun + kPrefetchSlots]->prefetch_data();
        begin(outcomes_->expect(std::move(bundle[begun])));
      }
    };
    for (Posted& posted : jobs) {
      begin_up_to(posted.slots_before);
      posted.job(*core_);
    }
    begin_up_to(bundle.size());
    bundle.clear();
    jobs.clear();
    if (!closing) core_->step();
    publish();
    offer_room();
  }
  core_->close(publish);
  publish();
  for (Done<void>& done : want_room_) done(refusal(Errc::kShuttingDown, "the session is closed"));
  SLUICE_CHECK(taken_bytes_ == released_bytes_);  // each call has had its outcome, once
  {
    const std::lock_guard waking(wake_mutex_);
    core_.reset();
  }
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

std::optional<Error> Runner::report_failure() {
  auto unseen = process_.is_in_child() ? std::nullopt : failures_.first();
  if (unseen) has_reported_ = true;
  return unseen;
}

std::shared_ptr<CallbackQueue> Runner::polled() const {
  return polled_ && !process_.is_in_child() ? callbacks_ : nullptr;
}

}  // namespace sluice::session
