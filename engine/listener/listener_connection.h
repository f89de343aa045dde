// A connection of a listener, under the cluster's rules of access (docs/operating/secure.md): TLS,
// the login, the user's rights and limits. It does no IO unless take_socket() is called, so it
// suits any event loop.
//
//   begin()  ->  a login, if the protocol has one  ->  for each request: admit(), charge(),
//   caller()
//
// The first byte of the client decides between TLS and plain bytes. So the client must speak first,
// and no message of the protocol may begin with 0x16.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "engine/io/io.h"
#include "engine/listener/caller.h"
#include "wire/result.h"

struct ssl_ctx_st;

#pragma GCC visibility push(default)
namespace sluice {

/// A socket with TLS. recv() and send() behave as those of io::Io, with plain bytes. It has
/// operations in the Io only while its user has one here.
class TlsSocket {
 public:
  /// The first one makes the handshake. It may change all of `buffer`, which must not be empty.
  /// Errors  -EPROTO: TLS has failed, and the client was told why if that was in the handshake.
  virtual void recv(io::Completion& done, std::span<std::byte> buffer) = 0;
  /// After a short send, the next one must go on with the same bytes. More may follow them.
  virtual void send(io::Completion& done, std::span<const iovec> slices) = 0;
  /// Stands for Io::cancel(), which must not get these completions. No byte is lost.
  virtual void cancel_recv() = 0;
  /// Continues on another loop. Precondition: nothing is pending.
  virtual void move_to(io::Io& io) = 0;
  /// recv() for a caller that can do nothing before `lacking_bytes` more have come. It may wait
  /// some milliseconds for them, so that small records share one wake-up.
  virtual void recv_rest(io::Completion& done, std::span<std::byte> buffer,
                         std::size_t /*lacking_bytes*/) {
    recv(done, buffer);
  }

 protected:
  ~TlsSocket() = default;
};

/// One thread at a time may call its functions.
class ListenerConnection {
 public:
  struct Verdict {
    /// kForbidden: answer with `text` if the protocol can, and close the connection. kOverloaded:
    /// the same, and a later connection may succeed.
    Errc code = Errc::kOk;
    std::string text{};  // the reason, for people; for scram() with kOk, the server's message
  };
  /// kRefused: the client begins TLS, and the node has no certificate.
  enum class Transport : std::uint8_t { kPlain, kTls, kRefused };

  virtual ~ListenerConnection() = default;

  /// Takes the first byte of the client. With kTls, that byte goes to decrypt() too.
  [[nodiscard]] virtual Transport begin(std::byte first) = 0;
  /// With TLS: takes all of `received`. Appends the decrypted bytes to `plain`, and those of the
  /// handshake to `to_send`. After false, send `to_send` and close the connection.
  [[nodiscard]] virtual bool decrypt(std::span<const std::byte> received, std::string& plain,
                                     std::string& to_send) = 0;
  /// With TLS, after decrypt() has given bytes: appends the encrypted form of `plain` to `to_send`.
  virtual void encrypt(std::span<const std::byte> plain, std::string& to_send) = 0;

  /// Takes the client's first, then its last message of SCRAM-SHA-256 (RFC 7677). After the second
  /// kOk, has_logged_in() is true. In the mode `secure` it needs TLS. A connection has one attempt
  /// to log in, before its first admit().
  [[nodiscard]] virtual Verdict scram(std::string_view message) = 0;
  /// Verifies a password that the client sent as it is. This needs TLS, and takes some 30 ms.
  ///
  /// Thread    `done` runs once, on a thread of the host or inside this call. It must be short.
  ///           It does not run if the host is destroyed first.
  /// Lifetime  `user` and `password` are copied. The connection may be destroyed meanwhile. A
  ///           password that still waits is then not verified, and `done` gets kOverloaded.
  virtual void check_password(std::string_view user, std::string_view password,
                              std::function<void(const Verdict&)> done) = 0;
  [[nodiscard]] virtual bool has_logged_in() const = 0;

  /// Call it before each request, except those that a stranger may send for its login. From then
  /// on, call it about once a second too. It follows changes of the users and of the mode, and
  /// costs one atomic load if there are none. Without a login the user is that of the client's
  /// certificate, or "anonymous". A refusal is final.
  [[nodiscard]] virtual const Verdict& admit() = 0;
  /// Returns the user as of the last admit(). nullptr: it is not admitted.
  [[nodiscard]] virtual const std::shared_ptr<const Caller>& caller() const = 0;

  /// Counts requests, and bytes of requests or answers, for the user's limits. Returns the time
  /// before which the connection should begin no further request, or 0.
  ///
  /// Units     Nanoseconds of CLOCK_MONOTONIC, as Io::now_ns().
  [[nodiscard]] virtual std::uint64_t charge(std::uint32_t requests, std::size_t size_bytes,
                                             std::uint64_t now_ns) = 0;

  /// Names the protocols that TLS offers (ALPN), the preferred one first: {"h2", "http/1.1"}. Call
  /// it after begin() has returned kTls, and before decrypt().
  virtual void offer_protocols(std::span<const std::string> /*names*/) {}

  /// Takes the place of decrypt() and encrypt() for a listener that has an Io, and copies less.
  /// Call it once, after begin() has returned kTls. `received` are all bytes so far; they are
  /// copied.
  ///
  /// Returns   nullptr if this host cannot do that. A node can.
  /// Lifetime  The result lives as long as this connection. The caller still closes the socket.
  [[nodiscard]] virtual TlsSocket* take_socket(io::Io&, io::Handle /*socket*/,
                                               std::span<const std::byte> /*received*/) {
    return nullptr;
  }

  /// Accepts TLS 1.2 beside TLS 1.3. Call it after begin() has returned kTls, and before decrypt()
  /// or take_socket().
  virtual void allow_tls_1_2() {}

  /// Takes the place of scram() for SCRAM-SHA-512. That works only with a password that was set
  /// by version 0.4.0 or later, in an upgraded cluster.
  [[nodiscard]] virtual Verdict scram_sha_512(std::string_view /*message*/) {
    return {Errc::kForbidden, "this host has no SCRAM-SHA-512"};
  }

  /// Call it before begin(). TLS then uses this context of OpenSSL, with its own certificates,
  /// authorities and ALPN. A client's certificate is no login, unless vouch_for() follows.
  virtual void use_foreign_tls(const std::shared_ptr<ssl_ctx_st>& /*context*/) {}
  /// After the handshake: returns the common name of the client's certificate, if it has shown one.
  [[nodiscard]] virtual std::optional<std::string> common_name() const { return std::nullopt; }
  /// Before the first admit(): the client's foreign certificate stands for this user.
  virtual void vouch_for(std::string_view /*user*/) {}
  /// Returns why decrypt() has failed, for people. Empty: the client has closed the connection.
  [[nodiscard]] virtual std::string tls_problem() const { return {}; }

  /// Returns false in an open cluster.
  [[nodiscard]] virtual bool has_users() const { return false; }
  /// Verifies a password like check_password(), but at any time, and without changing the user of
  /// this connection. With kOk, the text is a token of less than 200 characters. It is valid on
  /// every node until the password is set again or the user is removed. The listener decides
  /// whether passwords and tokens need TLS, and when a token is too old.
  virtual void issue_token(std::string_view /*user*/, std::string_view /*password*/,
                           const std::function<void(const Verdict&)>& done) {
    done({Errc::kForbidden, "this host has no tokens"});
  }
  struct TokenLogin {
    Errc code = Errc::kForbidden;  // as in a Verdict; the other fields need kOk
    std::string user{};
    std::uint64_t issued_s = 0;  // since 1970
    /// Use its admit(), caller() and charge() for the requests with this token. From the first
    /// admit() on, it counts as a connection of the user.
    std::unique_ptr<ListenerConnection> access{};
  };
  [[nodiscard]] virtual TokenLogin accept_token(std::string_view /*token*/) { return {}; }
  /// As issue_token(), but the password is not verified once `request` has expired: `done` then
  /// gets kOverloaded. Prefer it, because clients that give up and try again can delay all logins.
  virtual void issue_token_while(const std::weak_ptr<const void>& /*request*/,
                                 std::string_view user, std::string_view password,
                                 const std::function<void(const Verdict&)>& done) {
    issue_token(user, password, done);
  }

  /// Makes the ACLs of Principal::kCertificate count. They can admit a client that is no user, so
  /// it is only for a listener that checks ACLs. Call it before admit().
  virtual void use_certificate_acls() {}
};

}  // namespace sluice
#pragma GCC visibility pop
