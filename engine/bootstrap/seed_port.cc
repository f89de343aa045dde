#include "engine/bootstrap/seed_port.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "engine/net/frames.h"
#include "engine/tls/context.h"
#include "wire/bootstrap_generated.h"
#include "wire/checksum.h"

namespace sluice::bootstrap {
namespace {

/// Members dial a lost node again within this time: a handshake and a back-off of PeerDialer.
constexpr std::uint64_t kDialPauseNsMax = 2'600'000'000;
/// A cluster that has dialled within this time counts as running.
constexpr std::uint64_t kDialledNsMax = 30'000'000'000;
constexpr std::uint64_t kSeedTurnNs = 50'000'000;
constexpr std::uint64_t kSeedTurnsPerReload = 5;

std::string open_port(SeedPort& port, io::Io& io, const std::string& listen) {
  const auto endpoint = io.resolve(listen);
  if (!endpoint) return fmt::format("cannot resolve the address to listen on, '{}'", listen);
  // The kernel closes the socket of a killed process a moment after its end.
  constexpr int kTriesMax = 60;
  int error = port.listen(*endpoint);
  for (int i = 0; i < kTriesMax && error == EADDRINUSE; ++i) {
    port.serve(kSeedTurnNs);
    error = port.listen(*endpoint);
  }
  if (error == 0) return {};
  return fmt::format("cannot listen on {}: {}; name another --listen address, or stop who uses it",
                     listen, std::strerror(error));
}

}  // namespace

SeedPort::SeedPort(io::Io& io, Seed seed, const tls::Context* certificates)
    : io_(io),
      seed_(std::move(seed)),
      certificates_(certificates),
      port_(io, certificates, std::bind_front(&SeedPort::on_frame, this)) {
  seed_.token = io.random() | 1;
}

int SeedPort::listen(const io::Endpoint& endpoint) {
  int problem = 0;
  bool listens = false;
  for (std::size_t i = 0; i <= endpoint.others.size(); ++i) {
    const auto socket = io_.listen(i == 0 ? endpoint : endpoint.others[i - 1], problem);
    if (socket) port_.add(*socket);
    listens |= socket.has_value();
  }
  opened_ns_ = io_.now_ns();
  return listens ? 0 : problem;
}

SeedPort::Taken SeedPort::on_frame(net::Connection& connection, const FrameView& frame) {
  if (frame.kind == FrameKind::kHello) return refuse_hello(connection, frame);
  return frame.kind == FrameKind::kBootstrap ? answer(connection, frame) : Taken::kClose;
}

bool SeedPort::is_trusted(const net::Connection& connection) const {
  return certificates_ == nullptr || is_from_node(connection);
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
  return "a running cluster with this name counts it as a member. Mount its disk, or name a node "
         "of "
         "that cluster in its --seeds or --join";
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

std::expected<bool, std::string> await_init(io::Io& io, Seed seed, const InitWait& wait) {
  std::shared_ptr<tls::Context> certificates;
  if (!wait.tls_dir.empty()) {
    const auto opened = tls::Context::open(wait.tls_dir);
    if (!opened) return std::unexpected(opened.error());
    certificates = *opened;
    if (const auto name = certificates->loaded()->name; !name || !name->is_node) {
      return std::unexpected(wait.tls_dir +
                             " has no certificate of a node: 'sluice tls node NAME' makes one");
    }
  }
  SeedPort port(io, std::move(seed), certificates.get());
  if (auto why = open_port(port, io, wait.listen); !why.empty()) return std::unexpected(why);
  wait.on_waiting();
  for (std::uint64_t turn = 1; !port.bootstraps(); ++turn) {
    if (wait.gives_up && wait.gives_up()) return false;
    if (certificates && turn % kSeedTurnsPerReload == 0) (void)certificates->refresh();
    port.serve(kSeedTurnNs);
  }
  return true;
}

}  // namespace sluice::bootstrap
