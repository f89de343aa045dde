#include "tools/listeners/common/loop.h"

#include "engine/io/make_io.h"

namespace sluice::listeners {

std::expected<std::unique_ptr<io::Io>, std::string> make_loop_io(const Config& config,
                                                                 std::uint32_t busy_poll_us) {
  io::IoOptions options{.busy_poll_ns = std::uint64_t{busy_poll_us} * 1000};
  if (config.io_backend == IoBackend::kUring) options.backend = io::Backend::kUring;
  if (config.io_backend == IoBackend::kEpoll) options.backend = io::Backend::kEpoll;
  int error = 0;
  Result<std::unique_ptr<io::Io>> io = io::make_io(options, error);
  if (!io) return std::unexpected(io::explain_io_error(error));
  return std::move(*io);
}

Loop::Timer Loop::at(std::uint64_t deadline_ns, Job job) {
  return timers_.emplace(Timer{deadline_ns, ++timer_count_}, std::move(job)).first->first;
}

bool Loop::run_jobs() {
  return mailbox_->empty_into([](Job& job) { job(); });
}

void Loop::wait() {
  end_round();
  io_.run_once();
  begin_round();
}

void Loop::end_round() {
  if (!wake_.pending()) io_.wait_for_wake(wake_, *shared_->waker);
  if (!timers_.empty()) {
    const std::uint64_t first_ns = timers_.begin()->first.first;
    if (!timer_.pending()) {
      io_.timer(timer_, armed_ns_ = first_ns);
    } else if (first_ns < armed_ns_) {
      io_.cancel(timer_);  // that ends this wait, and the next one sets the timer
    }
  }
}

void Loop::cancel_all() {
  timers_.clear();
  io_.cancel(wake_);
  io_.cancel(timer_);
}

void Loop::end() {
  cancel_all();
  while (io_.pending() > 0) io_.run_once();
}

void Loop::on_timer(std::int32_t) {
  while (!timers_.empty() && timers_.begin()->first.first <= now_ns())
    timers_.extract(timers_.begin()).mapped()();
  note_news();
}

}  // namespace sluice::listeners
