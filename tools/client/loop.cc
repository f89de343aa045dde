#include "tools/client/loop.h"

#include <fmt/format.h>
#include <time.h>

#include "engine/client/login.h"
#include "engine/io/make_io.h"
#include "tools/cli/errors.h"
#include "wire/check.h"

namespace sluice::tools {
namespace {

std::unique_ptr<io::Io> open_ring(std::uint64_t busy_poll_ns) {
  int error = 0;
  Result<std::unique_ptr<io::Io>> ring = io::make_io({.busy_poll_ns = busy_poll_ns}, error);
  if (ring) return std::move(*ring);
  throw Failure(io::explain_io_error(error));
}

}  // namespace

ClientLoop::ClientLoop(const ClusterOptions& options, client::Events& events)
    : events_(events),
      io_(open_ring(std::uint64_t{options.busy_poll_us} * 1'000)),
      waker_(io_->make_waker()),
      stop_([this] { waker_->wake(); }) {
  const client::Options wanted = client_options(options);
  while (clients_.size() < options.clients) {
    std::string what;
    Result<std::unique_ptr<client::Client>> made = client::Client::make(wanted, *io_, *this, what);
    if (!made) throw UsageError(fmt::format("--cluster: {}", what));
    if (!what.empty() && clients_.empty())
      fmt::print(stderr, "--cluster: {}; the other nodes are used\n", what);
    clients_.push_back(std::move(*made));
  }
  io_->wait_for_wake(wake_, *waker_);
}

ClientLoop::~ClientLoop() {
  closing_ = true;
  for (const auto& client : clients_) client->close();
  for (const auto& client : clients_) {
    while (!client->closed()) io_->run_once();
  }
  for (io::Completion* waiting : {&wake_, &tick_, &deadline_}) {
    io_->cancel(*waiting);
    while (waiting->pending()) io_->run_once();
  }
}

std::string ClientLoop::refusal() const {
  const std::string_view why = clients_.front()->last_refusal();
  return why.empty() ? "" : fmt::format(" ({})", why);
}

void ClientLoop::turn() {
  for (const auto& client : clients_) client->flush();
  io_->run_once();
}

void ClientLoop::on_wake(std::int32_t) {
  if (!closing_) io_->wait_for_wake(wake_, *waker_);
}

void ClientLoop::on_tick(std::int32_t) {
  if (!closing_ && tick_ms_ != 0)
    io_->timer(tick_, io_->now_ns() + std::uint64_t{tick_ms_} * 1'000'000);
}

void ClientLoop::on_deadline(std::int32_t) {
  if (closing_ || io_->now_ns() >= deadline_ns_) {
    deadline_ns_ = kNever;
  } else {
    io_->timer(deadline_, deadline_ns_);  // an earlier one was asked for meanwhile
  }
}

void ClientLoop::set_tick_ms(std::uint32_t tick_ms) {
  tick_ms_ = tick_ms;
  if (!tick_.pending()) on_tick(0);
}

void ClientLoop::wake_at(std::uint64_t deadline_ns) {
  if (deadline_ns >= deadline_ns_) return;
  deadline_ns_ = deadline_ns;
  if (deadline_.pending()) {
    io_->cancel(deadline_);
  } else {
    io_->timer(deadline_, deadline_ns);
  }
}

}  // namespace sluice::tools
