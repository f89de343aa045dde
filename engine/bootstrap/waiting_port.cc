#include "engine/bootstrap/waiting_port.h"

#include <algorithm>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/tls/session.h"

namespace sluice::bootstrap {
namespace {

constexpr std::size_t kConnectionsMax = 256, kFrameBytesMax = 4096;
constexpr std::uint64_t kConnectionNsMax = 8'000'000'000;

}  // namespace

WaitingPort::WaitingPort(io::Io& io, const tls::Context* certificates, OnFrame on_frame)
    : io_(io), certificates_(certificates), on_frame_(std::move(on_frame)) {}

WaitingPort::~WaitingPort() {
  is_closing_ = true;
  for (Listener& listener : listeners_) {
    io_.cancel(listener.accepted);
    while (listener.accepted.pending()) io_.run_once();
    io_.close(listener.socket);
  }
  for (net::Connection& connection : connections_) connection.close();
  while (!std::ranges::all_of(connections_, &net::Connection::gone)) io_.run_once();
}

void WaitingPort::serve(std::uint64_t time_ns) {
  for (Listener& listener : listeners_) {
    if (!listener.accepted.pending()) io_.accept(listener.accepted, listener.socket);
  }
  (void)io::run_blocking(io_, [&](io::Completion& c) { io_.timer(c, io_.now_ns() + time_ns); });
  for (net::Connection& connection : connections_) {
    if (connection.stalled()) connection.resume();
    if (io_.now_ns() > connection.opened_ns() + kConnectionNsMax) connection.close();
  }
  connections_.remove_if([](const net::Connection& connection) { return connection.gone(); });
}

/// After an error, the next serve() accepts again.
void WaitingPort::on_accepted(Listener& listener, std::int32_t result) {
  if (result < 0) return;
  const auto socket = static_cast<io::Handle>(result);
  if (is_closing_ || connections_.size() >= kConnectionsMax) return io_.close(socket);
  const net::Connection::Options options{.frame_bytes_max = kFrameBytesMax,
                                         .receive_bytes = kFrameBytesMax};
  net::Connection::Owner& owner = *this;
  connections_.emplace_back(io_, socket, options, owner).start();
  io_.accept(listener.accepted, listener.socket);
}

WaitingPort::Taken WaitingPort::on_frame(net::Connection& connection, const FrameView& frame) {
  return on_frame_(connection, frame);
}

void WaitingPort::on_no_frame(net::Connection& connection, Errc) {
  if (certificates_ == nullptr || !connection.accept_tls(*certificates_)) connection.close();
}

bool is_from_node(const net::Connection& connection) {
  const tls::Session* const tls = connection.tls();
  return tls != nullptr && tls->peer() && tls->peer()->is_node;
}

}  // namespace sluice::bootstrap
