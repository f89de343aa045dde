#include "engine/session/runner.h"

#include <string>
#include <system_error>

namespace sluice::session {
namespace {

void end_thread(std::thread& thread) {
  if (!thread.joinable()) return;
  thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
}

}  // namespace

Outcome<std::shared_ptr<Runner>> Runner::start(const client::SessionOptions& options) {
  const auto self = std::make_shared<Runner>();
  self->bytes_max_ = options.client.inflight_bytes_max;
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

Outcome<void> Runner::post(std::uint64_t cost_bytes, Task task) {
  if (process_.is_in_child()) {
    return refusal(Errc::kShuttingDown,
                   "the session belongs to the parent process: open a new one");
  }
  const std::lock_guard lock(mutex_);
  if (closing_) return refusal(Errc::kShuttingDown, "the session is closed");
  // The last call may pass the bound. So a large entry is not refused for ever.
  if (cost_bytes > 0 && held_bytes_ >= bytes_max_) {
    return refusal(Errc::kOverloaded, "the calls in flight have reached inflight_bytes_max, " +
                                          std::to_string(bytes_max_) + ": wait for some of them");
  }
  inbox_.push_back(std::move(task));
  held_bytes_ += cost_bytes;
  if (inbox_.size() == 1) core_->wake();
  return {};
}

void Runner::run() {
  std::vector<Task> tasks;
  for (bool closing = false; !closing;) {
    core_->turn();
    {
      const std::lock_guard lock(mutex_);
      tasks.swap(inbox_);
      closing = closing_;
    }
    for (Task& task : tasks) task(*core_);
    tasks.clear();
    if (!closing) core_->step();
  }
  core_->close();
  core_.reset();
  const std::lock_guard lock(mutex_);
  closed_ = true;
  on_closed_.notify_all();
}

void Runner::close() {
  if (process_.is_in_child()) return;
  std::unique_lock lock(mutex_);
  if (!std::exchange(closing_, true)) core_->wake();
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

std::shared_ptr<CallbackQueue> Runner::polled() const {
  return polled_ && !process_.is_in_child() ? callbacks_ : nullptr;
}

}  // namespace sluice::session
