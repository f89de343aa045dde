// The port of a node that has no data yet. It answers `sluice init`, and tells everybody else what
// the node waits for.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "engine/bootstrap/seed.h"
#include "engine/io/io.h"
#include "engine/net/connection.h"

namespace sluice::bootstrap {

/// The message with which the port refuses a hello.
inline constexpr const char* kWaitingText =
    "this node has no data, and waits for its cluster or for 'sluice init'";

class SeedPort : private net::Connection::Owner {
 public:
  /// `io` and `certificates` outlive it. Without certificates it speaks no TLS.
  SeedPort(io::Io& io, Seed seed, const tls::Context* certificates);
  /// Runs `io` until the port is free.
  ~SeedPort() override;
  SeedPort(const SeedPort&) = delete;
  SeedPort& operator=(const SeedPort&) = delete;

  /// Takes all addresses of `endpoint` that this machine has. Returns 0, or errno.
  [[nodiscard]] int listen(const io::Endpoint& endpoint);
  /// Serves the port for about `time_ns`.
  void serve(std::uint64_t time_ns);
  /// True if `sluice init` has told this node to bootstrap the cluster.
  [[nodiscard]] bool bootstraps() const { return seed_.bootstraps; }

 private:
  struct Listener {
    io::Handle socket;
    SeedPort& port;
    io::Completion accepted{io::Completion::bind<&Listener::on_accepted>(this)};
    void on_accepted(std::int32_t result) { port.on_accepted(*this, result); }
  };
  using Taken = net::Connection::Taken;

  void on_accepted(Listener& listener, std::int32_t result);
  Taken on_frame(net::Connection& connection, const FrameView& frame) override;
  void on_no_frame(net::Connection& connection, Errc code) override;
  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection&) override {}
  Taken refuse_hello(net::Connection& connection, const FrameView& frame);
  Taken answer(net::Connection& connection, const FrameView& frame);
  [[nodiscard]] bool is_trusted(const net::Connection& connection) const;
  [[nodiscard]] std::string problem() const;

  io::Io& io_;
  Seed seed_;
  const tls::Context* certificates_;
  std::list<Listener> listeners_;
  std::list<net::Connection> connections_;
  std::uint64_t opened_ns_ = 0;
  std::uint64_t dialled_ns_ = 0;  // by a member of a running cluster; 0: never
  bool is_closing_ = false;
};

}  // namespace sluice::bootstrap
