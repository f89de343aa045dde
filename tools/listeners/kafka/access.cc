#include "tools/listeners/kafka/access.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace sluice::kafka {
namespace {

using LoginVerdict = ListenerConnection::Verdict;

constexpr const char* kScram = "SCRAM-SHA-256";
constexpr const char* kScram512 = "SCRAM-SHA-512";
constexpr const char* kPlain = "PLAIN";

struct PlainLogin {
  std::string_view user, password;
};

/// RFC 4616: "AUTHZID\0USER\0PASSWORD". Nothing: it is malformed, or acts for another user.
std::optional<PlainLogin> parse_plain(std::string_view token) {
  const std::size_t first = token.find('\0');
  if (first == std::string_view::npos) return std::nullopt;
  const std::size_t second = token.find('\0', first + 1);
  if (second == std::string_view::npos) return std::nullopt;
  const PlainLogin login{token.substr(first + 1, second - first - 1), token.substr(second + 1)};
  if (first != 0 && token.substr(0, first) != login.user) return std::nullopt;
  return login;
}

void answer_login(const Call& call, const LoginVerdict& verdict) {
  // Java's client gives up at a failed authentication. Without an answer the connection is closed,
  // and it tries again.
  if (verdict.code == Errc::kOverloaded) return;
  SaslAuthenticateResponse response;
  if (verdict.code == Errc::kOk) {
    response.auth_bytes = verdict.text;
  } else {
    response.error_code = ErrorCode::kSaslAuthenticationFailed;
    response.error_message = verdict.text;
  }
  call.answer(response);
}

class NodeGate final : public Gate {
 public:
  NodeGate(std::shared_ptr<ListenerHost> host, const std::string& address, bool allows_tls_1_2)
      : host_(std::move(host)),
        connection_(host_->accept(address)),
        allows_tls_1_2_(allows_tls_1_2) {
    connection_->use_certificate_acls();
  }

  Transport begin(std::byte first) override {
    using Theirs = ListenerConnection::Transport;
    const Theirs transport = connection_->begin(first);
    if (transport == Theirs::kRefused) return Transport::kRefused;
    if (transport == Theirs::kTls && allows_tls_1_2_) connection_->allow_tls_1_2();
    return transport == Theirs::kTls ? Transport::kTls : Transport::kPlain;
  }
  TlsSocket* take_socket(io::Io& io, io::Handle socket, Slice received) override {
    return connection_->take_socket(io, socket, received);
  }

  std::shared_ptr<const Caller> caller() override {
    // A client that has asked for a mechanism must not pass as somebody else.
    if (logs_in()) return nullptr;
    (void)connection_->admit();
    return connection_->caller();
  }
  std::string refusal() override {
    return logs_in() ? "its login is not complete" : connection_->admit().text;
  }
  bool logs_in() const override { return !mechanism_.empty() && !connection_->has_logged_in(); }

  void handshake(const SaslHandshakeRequest& request, const Call& call) override {
    SaslHandshakeResponse response;
    response.mechanisms = {kScram, kPlain, kScram512};
    if (!mechanism_.empty() || connection_->caller() != nullptr) {
      response.error_code = ErrorCode::kIllegalSaslState;
    } else if (std::ranges::count(response.mechanisms, request.mechanism) == 0) {
      response.error_code = ErrorCode::kUnsupportedSaslMechanism;
    } else {
      mechanism_ = request.mechanism;
    }
    call.answer(response);
  }

  void authenticate(const SaslAuthenticateRequest& request, const Call& call) override {
    if (!logs_in()) {
      SaslAuthenticateResponse response;
      response.error_code = ErrorCode::kIllegalSaslState;
      response.error_message = "a connection logs in once, after a SaslHandshake";
      return call.answer(response);
    }
    if (mechanism_ == kScram) return answer_login(call, connection_->scram(request.auth_bytes));
    if (mechanism_ == kScram512)
      return answer_login(call, connection_->scram_sha_512(request.auth_bytes));
    // A malformed token is refused, and noted, like the password of nobody.
    const PlainLogin login = parse_plain(request.auth_bytes).value_or(PlainLogin{});
    connection_->check_password(login.user, login.password, [call](const LoginVerdict& verdict) {
      answer_login(call, verdict);
    });
  }

  std::uint64_t charge(std::uint32_t requests, std::size_t size_bytes,
                       std::uint64_t now_ns) override {
    return connection_->charge(requests, size_bytes, now_ns);
  }

 private:
  const std::shared_ptr<ListenerHost> host_;
  const std::unique_ptr<ListenerConnection> connection_;
  const bool allows_tls_1_2_;
  std::string mechanism_;  // of the handshake; empty: there was none
};

}  // namespace

MakeGate make_gates(std::shared_ptr<ListenerHost> host, bool allows_tls_1_2) {
  return [host = std::move(host), allows_tls_1_2](const std::string& address) {
    return std::make_unique<NodeGate>(host, address, allows_tls_1_2);
  };
}

}  // namespace sluice::kafka
