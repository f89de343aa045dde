#include "engine/bootstrap/seed_port.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/net/frames.h"
#include "engine/tls/session.h"
#include "wire/bootstrap_generated.h"
#include "wire/checksum.h"

namespace sluice::bootstrap {
namespace {

constexpr std::size_t kConnectionsMax = 256, kFrameBytesMax = 4096;
constexpr std::uint64_t kConnectionNsMax = 8'000'000'000;
/// Members dial a lost node again within this time: a handshake and a back-off of PeerDialer.
constexpr std::uint64_t kDialPauseNsMax = 2'600'000'000;
/// A cluster that has dialled within this time counts as running.
constexpr std::uint64_t kDialledNsMax = 30'000'000'000;

}  // namespace

SeedPort::SeedPort(io::Io& io, Seed seed, const tls::Context* certificates)
    : io_(io), seed_(std::move(seed)), certificates_(certificates) {
  seed_.token = io.random() | 1;
}

SeedPort::~SeedPort() {
  is_closing_ = true;
  for (Listener& listener : listeners_) {
    io_.cancel(listener.accepted);
    while (listener.accepted.pending()) io_.run_once();
    io_.close(listener.socket);
  }
  for (net::Connection& connection : connections_) connection.close();
  while (!std::ranges::all_of(connections_, &net::Connection::gone)) io_.run_once();
}

int SeedPort::listen(const io::Endpoint& endpoint) {
  int problem = 0;
  for (std::size_t i = 0; i <= endpoint.others.size(); ++i) {
    const auto socket = io_.listen(i == 0 ? endpoint : endpoint.others[i - 1], problem);
    if (socket) listeners_.emplace_back(*socket, *this);
  }
  opened_ns_ = io_.now_ns();
  return listeners_.empty() ? problem : 0;
}

void SeedPort::serve(std::uint64_t time_ns) {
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
void SeedPort::on_accepted(Listener& listener, std::int32_t result) {
  if (result < 0) return;
  const auto socket = static_cast<io::Handle>(result);
  if (is_closing_ || connections_.size() >= kConnectionsMax) return io_.close(socket);
  const net::Connection::Options options{.frame_bytes_max = kFrameBytesMax,
                                         .receive_bytes = kFrameBytesMax};
  net::Connection::Owner& owner = *this;
  connections_.emplace_back(io_, socket, options, owner).start();
  io_.accept(listener.accepted, listener.socket);
}

void SeedPort::on_no_frame(net::Connection& connection, Errc) {
  if (certificates_ == nullptr || !connection.accept_tls(*certificates_)) connection.close();
}

SeedPort::Taken SeedPort::on_frame(net::Connection& connection, const FrameView& frame) {
  if (frame.kind == FrameKind::kHello) return refuse_hello(connection, frame);
  return frame.kind == FrameKind::kBootstrap ? answer(connection, frame) : Taken::kClose;
}

bool SeedPort::is_trusted(const net::Connection& connection) const {
  const tls::Session* const tls = connection.tls();
  return certificates_ == nullptr || (tls != nullptr && tls->peer() && tls->peer()->is_node);
}

SeedPort::Taken SeedPort::refuse_hello(net::Connection& connection, const FrameView& frame) {
  const auto hello = envelope_as<wire::Hello>(frame);
  if (!hello) return Taken::kClose;
  const wire::Founding* const founding = (*hello)->founding();
  if (is_trusted(connection) && founding != nullptr && founding->takes_part() != 0 &&
      (*hello)->cluster() == cluster_id_of(seed_.cluster_name).value())
    dialled_ns_ = io_.now_ns();
  flatbuffers::FlatBufferBuilder envelope;
  const auto message = envelope.CreateString(kWaitingText);
  wire::HelloReplyBuilder reply(envelope);
  reply.add_code(static_cast<std::uint16_t>(Errc::kUnreachable));
  reply.add_message(message);
  envelope.Finish(reply.Finish());
  connection.finish(net::make_frame(FrameKind::kHelloReply, envelope));
  return Taken::kYes;
}

std::string SeedPort::problem() const {
  if (dialled_ns_ == 0 || io_.now_ns() > dialled_ns_ + kDialledNsMax) return seed_.problem;
  return "a running cluster with this name counts it as a member. Mount its disk, or add a node of "
         "that cluster to its --seeds";
}

SeedPort::Taken SeedPort::answer(net::Connection& connection, const FrameView& frame) {
  const auto request = envelope_as<wire::Bootstrap>(frame);
  if (!request) return Taken::kClose;
  if (io_.now_ns() < opened_ns_ + kDialPauseNsMax) return Taken::kLater;
  flatbuffers::FlatBufferBuilder out;
  if (is_trusted(connection)) {
    const std::string why = seed_.bootstraps ? "" : problem();
    seed_.bootstraps |= why.empty() && (*request)->token() == seed_.token;
    const auto problem = out.CreateString(why);
    const auto name = out.CreateString(seed_.cluster_name);
    const auto address = out.CreateString(seed_.address);
    const auto seeds = out.CreateVectorOfStrings(seed_.seeds);
    out.Finish(wire::CreateBootstrapReply(out, seed_.token, problem, name, address, seeds,
                                          seed_.groups, seed_.bootstraps));
  } else {
    out.Finish(wire::CreateBootstrapReplyDirect(
        out, 0, "it answers only a node's certificate: name one with --tls-dir"));
  }
  connection.finish(net::make_frame(FrameKind::kBootstrapReply, out));
  return Taken::kYes;
}

}  // namespace sluice::bootstrap
