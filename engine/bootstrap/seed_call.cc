#include "engine/bootstrap/seed_call.h"

#include <cstring>
#include <optional>
#include <utility>

#include "engine/net/connection.h"
#include "engine/net/frames.h"
#include "engine/tls/session.h"
#include "wire/bootstrap_generated.h"

namespace sluice::bootstrap {
namespace {

class SeedCall : private net::Connection::Owner {
 public:
  SeedCall(io::Io& io, const tls::Context* certificates, std::uint64_t token)
      : io_(io), certificates_(certificates), token_(token) {}

  std::expected<Seed, std::string> run(const io::Endpoint& endpoint) {
    constexpr std::uint64_t kCallNsMax = 5'000'000'000;
    io_.timer(timer_, io_.now_ns() + kCallNsMax);
    io_.connect(connected_, endpoint);
    while (is_busy()) io_.run_once();
    io_.cancel(timer_);
    while (timer_.pending()) io_.run_once();
    return std::move(result_);
  }

 private:
  using Taken = net::Connection::Taken;

  [[nodiscard]] bool is_busy() const {
    return connected_.pending() || (connection_ && !connection_->gone());
  }

  void on_timer(std::int32_t) {
    io_.cancel(connected_);
    if (connection_) connection_->close();
  }

  void on_connected(std::int32_t result) {
    if (!timer_.pending() && result >= 0) return io_.close(static_cast<io::Handle>(result));
    if (result < 0) {
      if (timer_.pending()) result_ = std::unexpected(std::strerror(-result));
      return;
    }
    net::Connection::Owner& owner = *this;
    connection_.emplace(io_, static_cast<io::Handle>(result),
                        net::Connection::Options{.frame_bytes_max = 64u << 10}, owner);
    if (certificates_ != nullptr) connection_->connect_tls(*certificates_);
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateBootstrap(envelope, token_));
    net::stage_frame(connection_->out(), FrameKind::kBootstrap, envelope, 0);
    connection_->start();
    connection_->pump();
  }

  Taken on_frame(net::Connection&, const FrameView& frame) override {
    if (frame.kind != FrameKind::kBootstrapReply) return Taken::kClose;
    const auto reply = envelope_as<wire::BootstrapReply>(frame);
    if (!reply) return Taken::kClose;
    const wire::BootstrapReply& said = **reply;
    result_ = Seed{.cluster_name = flatbuffers::GetString(said.cluster_name()),
                   .address = flatbuffers::GetString(said.address()),
                   .seeds = {},
                   .groups = said.groups(),
                   .token = said.token(),
                   .problem = flatbuffers::GetString(said.problem()),
                   .bootstraps = said.bootstraps()};
    for (std::uint32_t i = 0; i < flatbuffers::VectorLength(said.seeds()); ++i)
      result_->seeds.push_back(said.seeds()->Get(i)->str());
    return Taken::kClose;
  }

  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection& connection) override {
    const tls::Session* const tls = connection.tls();
    if (result_ || tls == nullptr || tls->established()) return;
    result_ = std::unexpected(tls->problem().empty() ? "it speaks no TLS"
                                                     : "TLS failed: " + tls->problem());
  }

  io::Io& io_;
  const tls::Context* certificates_;
  const std::uint64_t token_;
  io::Completion timer_{io::Completion::bind<&SeedCall::on_timer>(this)};
  io::Completion connected_{io::Completion::bind<&SeedCall::on_connected>(this)};
  std::optional<net::Connection> connection_;
  std::expected<Seed, std::string> result_ = std::unexpected("it gives no answer");
};

}  // namespace

std::expected<Seed, std::string> call_seed(io::Io& io, const std::string& address,
                                           const tls::Context* certificates, std::uint64_t token) {
  const auto endpoint = io.resolve(address);
  if (!endpoint) return std::unexpected("its name does not resolve");
  return SeedCall(io, certificates, token).run(*endpoint);
}

}  // namespace sluice::bootstrap
