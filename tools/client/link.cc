#include "tools/client/link.h"

#include "engine/admin/survey.h"
#include "tools/client/open_cluster.h"

namespace sluice::tools {

std::unique_ptr<io::Io> open_io(const io::IoOptions& options) {
  int error = 0;
  Result<std::unique_ptr<io::Io>> made = io::make_io(options, error);
  if (made) return std::move(*made);
  throw Failure(io::explain_io_error(error));
}

Link::Link(const ClusterOptions& options, client::Events* data_path)
    : options_(options),
      io_(open_io({.busy_poll_ns = std::uint64_t{options.busy_poll_us} * 1'000})),
      waker_(io_->make_waker()),
      stop_([this] { waker_->wake(); }),
      cluster_(open_cluster(options, "--cluster", *io_, data_path)) {
  io_->wait_for_wake(wake_, *waker_);
}

Link::~Link() {
  closing_ = true;
  cluster_.reset();
  for (io::Completion* waiting : {&wake_, &tick_, &deadline_}) {
    io_->cancel(*waiting);
    while (waiting->pending()) io_->run_once();
  }
}

std::string Link::refusal() const { return admin::last_refusal(*cluster_); }

void Link::turn_unless_stopped(const char* if_stopped) {
  if (!stopped()) return turn();
  if (if_stopped != nullptr) throw Failure(if_stopped);
  throw Stopped();
}

void Link::on_wake(std::int32_t) {
  if (!closing_) io_->wait_for_wake(wake_, *waker_);
}

void Link::on_tick(std::int32_t) {
  if (!closing_ && tick_ms_ != 0)
    io_->timer(tick_, io_->now_ns() + std::uint64_t{tick_ms_} * 1'000'000);
}

void Link::on_deadline(std::int32_t) {
  if (closing_ || io_->now_ns() >= deadline_ns_) {
    deadline_ns_ = kNever;
  } else {
    io_->timer(deadline_, deadline_ns_);  // an earlier one was asked for meanwhile
  }
}

void Link::set_tick_ms(std::uint32_t tick_ms) {
  tick_ms_ = tick_ms;
  if (!tick_.pending()) on_tick(0);
}

void Link::wake_at(std::uint64_t deadline_ns) {
  if (deadline_ns >= deadline_ns_) return;
  deadline_ns_ = deadline_ns;
  if (deadline_.pending()) {
    io_->cancel(deadline_);
  } else {
    io_->timer(deadline_, deadline_ns);
  }
}

}  // namespace sluice::tools
