// The port of a node that has no data yet. It answers `sluice init`, and tells everybody else what
// the node waits for.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <string>

#include "engine/bootstrap/seed.h"
#include "engine/bootstrap/waiting_port.h"
#include "engine/io/io.h"

namespace sluice::bootstrap {

/// The message with which the port refuses a hello.
inline constexpr const char* kWaitingText =
    "this node has no data, and waits for its cluster or for 'sluice init'";

class SeedPort {
 public:
  /// `io` and `certificates` outlive it. Without certificates it speaks no TLS.
  SeedPort(io::Io& io, Seed seed, const tls::Context* certificates);

  /// Takes all addresses of `endpoint` that this machine has. Returns 0, or errno.
  [[nodiscard]] int listen(const io::Endpoint& endpoint);
  /// Serves the port for about `time_ns`.
  void serve(std::uint64_t time_ns) { port_.serve(time_ns); }
  /// True if `sluice init` has told this node to bootstrap the cluster.
  [[nodiscard]] bool bootstraps() const { return seed_.bootstraps; }

 private:
  using Taken = net::Connection::Taken;

  Taken on_frame(net::Connection& connection, const FrameView& frame);
  Taken refuse_hello(net::Connection& connection, const FrameView& frame);
  Taken answer(net::Connection& connection, const FrameView& frame);
  [[nodiscard]] bool is_trusted(const net::Connection& connection) const;
  [[nodiscard]] std::string problem() const;

  io::Io& io_;
  Seed seed_;
  const tls::Context* certificates_;
  std::uint64_t opened_ns_ = 0;
  std::uint64_t dialled_ns_ = 0;  // by a member of a running cluster; 0: never
  WaitingPort port_;              // last: it calls on_frame() until it is destroyed
};

struct InitWait {
  std::string listen;
  std::string tls_dir;  // empty: no TLS
  /// Called once, when the port is open.
  std::function<void()> on_waiting;
  /// Asked often; true ends the wait. May be empty.
  std::function<bool()> gives_up;
};

/// Serves a SeedPort until `sluice init` tells this node to bootstrap. Returns false if the node
/// has given up before. Errors  one line for people.
[[nodiscard]] std::expected<bool, std::string> await_init(io::Io& io, Seed seed,
                                                          const InitWait& wait);

}  // namespace sluice::bootstrap
