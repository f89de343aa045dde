// The port of a node whose shards do not run yet.
#pragma once

#include <cstdint>
#include <functional>
#include <list>

#include "engine/io/io.h"
#include "engine/net/connection.h"

namespace sluice::bootstrap {

class WaitingPort : private net::Connection::Owner {
 public:
  using Taken = net::Connection::Taken;
  /// After kLater, each serve() passes the frame again.
  using OnFrame = std::function<Taken(net::Connection&, const FrameView&)>;

  /// `io` and `certificates` outlive it. Without certificates it speaks no TLS.
  WaitingPort(io::Io& io, const tls::Context* certificates, OnFrame on_frame);
  /// Runs `io` until the port is free.
  ~WaitingPort() override;
  WaitingPort(const WaitingPort&) = delete;
  WaitingPort& operator=(const WaitingPort&) = delete;

  /// Takes over a listening socket.
  void add(io::Handle socket) { listeners_.emplace_back(socket, *this); }
  /// Serves the port for about `time_ns`.
  void serve(std::uint64_t time_ns);

 private:
  struct Listener {
    io::Handle socket;
    WaitingPort& port;
    io::Completion accepted{io::Completion::bind<&Listener::on_accepted>(this)};
    void on_accepted(std::int32_t result) { port.on_accepted(*this, result); }
  };

  void on_accepted(Listener& listener, std::int32_t result);
  Taken on_frame(net::Connection& connection, const FrameView& frame) override;
  void on_no_frame(net::Connection& connection, Errc code) override;
  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection&) override {}

  io::Io& io_;
  const tls::Context* certificates_;
  OnFrame on_frame_;
  std::list<Listener> listeners_;
  std::list<net::Connection> connections_;
  bool is_closing_ = false;
};

/// Returns true if the other side has shown the certificate of a node.
[[nodiscard]] bool is_from_node(const net::Connection& connection);

}  // namespace sluice::bootstrap
