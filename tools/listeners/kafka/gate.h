// What a connection asks of access control: TLS, the login and the user's limits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "engine/listener/listener_connection.h"
#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/protocol/data_generated.h"

namespace sluice::kafka {

/// One for each connection. The connection's thread calls all functions.
class Gate {
 public:
  virtual ~Gate() = default;

  enum class Transport : std::uint8_t { kPlain, kTls, kRefused };
  /// Decides by the connection's first byte. It is 0x16 with TLS, and less than that without.
  [[nodiscard]] virtual Transport begin(std::byte first) = 0;
  /// After kTls: see ListenerConnection::take_socket().
  [[nodiscard]] virtual TlsSocket* take_socket(io::Io& io, io::Handle socket, Slice received) = 0;

  /// Returns the user. The listener asks before each request other than ApiVersions and the two
  /// below, and from then on once a second. If it is null, the listener closes the connection.
  [[nodiscard]] virtual std::shared_ptr<const Caller> caller() = 0;
  /// Returns why caller() was null, for the node's log.
  [[nodiscard]] virtual std::string refusal() { return "it is not logged in"; }
  /// Returns true from a good handshake until the login is complete. After version 0 of the
  /// handshake, clients send bare tokens meanwhile, and the listener passes them to authenticate().
  [[nodiscard]] virtual bool logs_in() const = 0;
  /// These two answer the call, now or later from any thread. After an answer with an error, the
  /// listener closes the connection.
  virtual void handshake(const SaslHandshakeRequest& request, const Call& call) = 0;
  virtual void authenticate(const SaslAuthenticateRequest& request, const Call& call) = 0;

  /// Counts requests and bytes against the user's limits. Returns the time of `now_ns` before which
  /// the connection begins no further request, or 0.
  [[nodiscard]] virtual std::uint64_t charge(std::uint32_t requests, std::size_t size_bytes,
                                             std::uint64_t now_ns) = 0;
};

/// Makes the Gate for a new connection from `address` ("10.0.0.1:4711").
using MakeGate = std::function<std::unique_ptr<Gate>(const std::string& address)>;

}  // namespace sluice::kafka
