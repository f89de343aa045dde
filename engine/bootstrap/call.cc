#include "engine/bootstrap/call.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "engine/tls/session.h"

namespace sluice::bootstrap {

Call::Call(io::Io& io, std::string address, const tls::Context* certificates,
           std::vector<std::byte> request, std::function<void(const FrameView&)> on_answer)
    : io_(io),
      address_(std::move(address)),
      certificates_(certificates),
      request_(std::move(request)),
      on_answer_(std::move(on_answer)) {
  constexpr std::uint64_t kCallNsMax = 5'000'000'000;
  io_.timer(timer_, io_.now_ns() + kCallNsMax);
  io_.look_up(found_, address_.c_str(), endpoint_);
}

BlockingCall::~BlockingCall() {
  stop();
  while (!gone()) io().run_once();
}

/// Also runs when the timer is cancelled.
void Call::on_timer(std::int32_t) {
  io_.cancel(found_);
  io_.cancel(connected_);
  if (connection_) connection_->close();
}

void Call::on_found(std::int32_t result) {
  if (result < 0 || endpoint_.size_bytes == 0) {
    problem_ = "its name does not resolve";
  } else if (timer_.pending()) {
    io_.connect(connected_, endpoint_);
  }
}

void Call::on_connected(std::int32_t result) {
  if (result < 0) {
    if (timer_.pending()) problem_ = std::strerror(-result);
    return;
  }
  const auto socket = static_cast<io::Handle>(result);
  if (!timer_.pending()) return io_.close(socket);
  net::Connection::Owner& owner = *this;
  connection_.emplace(io_, socket, net::Connection::Options{.frame_bytes_max = 64u << 10}, owner);
  if (certificates_ != nullptr) connection_->connect_tls(*certificates_);
  std::ranges::copy(request_, connection_->out().stage(request_.size()).begin());
  connection_->start();
  connection_->pump();
}

Call::Taken Call::on_frame(net::Connection&, const FrameView& frame) {
  on_answer_(frame);
  return Taken::kClose;
}

void Call::on_closing(net::Connection& connection) {
  const tls::Session* const tls = connection.tls();
  if (tls == nullptr || tls->established()) return;
  problem_ = tls->problem().empty() ? "it speaks no TLS" : "TLS failed: " + tls->problem();
}

}  // namespace sluice::bootstrap
