#include "tools/listeners/etcd/import/grpc_client.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "tools/listeners/common/tls_client.h"

namespace sluice::etcd {

template <auto function>
struct FreeWith {
  void operator()(auto* pointer) const { function(pointer); }
};

namespace {

constexpr std::size_t kPrefixBytes = 5;  // of a message: a flag for compression, and the length

std::string openssl_reason() {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* const reason = ERR_reason_error_string(error);
  return reason != nullptr ? reason : "unknown error";
}

[[noreturn]] void throw_unavailable(const std::string& step, int error) {
  const bool is_late = error == EAGAIN || error == EINPROGRESS;
  throw GrpcError(GrpcError::kUnavailable, step + ": " +
                                               (is_late      ? "no answer in time"
                                                : error == 0 ? "the server closed the connection"
                                                             : std::strerror(error)));
}

/// Decodes grpc-message, and keeps control characters from the terminal.
std::string readable_message(std::string_view text) {
  std::string plain;
  for (std::size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%' && i + 2 < text.size()) {
      std::from_chars(&text[i + 1], text.data() + i + 3, byte, 16);
      i += 2;
    }
    plain += byte >= ' ' && byte <= '~' ? static_cast<char>(byte) : '?';
  }
  return plain;
}

}  // namespace

struct GrpcClient::Target {
  Target(const Endpoint& endpoint, std::uint32_t given_timeout_ms) : timeout_ms(given_timeout_ms) {
    std::string_view rest = endpoint.url;
    const bool has_tls = rest.starts_with("https://");
    const bool has_scheme = has_tls || rest.starts_with("http://");
    if (has_scheme) rest.remove_prefix(rest.find("//") + 2);
    if (rest.ends_with('/')) rest.remove_suffix(1);
    const std::size_t colon = rest.rfind(':');
    std::uint16_t number = 0;
    const char* const end = rest.data() + rest.size();
    if (!has_scheme || colon == 0 || colon == std::string_view::npos ||
        std::from_chars(rest.data() + colon + 1, end, number).ptr != end || number == 0)
      throw std::invalid_argument(endpoint.url + " is not http://HOST:PORT or https://HOST:PORT");
    authority = rest;
    port = std::to_string(number);
    host = rest.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (has_tls) {
      load_tls(endpoint);
    } else if (!endpoint.cacert.empty() || !endpoint.cert.empty() || !endpoint.key.empty()) {
      throw std::invalid_argument(endpoint.url + " has no TLS: use https, or give no certificates");
    }
  }

  void load_tls(const Endpoint& endpoint) {
    if (endpoint.cert.empty() != endpoint.key.empty())
      throw std::invalid_argument("give both a certificate and its key for " + endpoint.url);
    const auto made = listeners::make_client_context(endpoint.cacert, endpoint.cert, endpoint.key);
    if (!made) throw std::invalid_argument(made.error());
    tls = *made;
    SSL_CTX_set_alpn_protos(tls.get(), reinterpret_cast<const unsigned char*>("\2h2"), 3);
  }

  std::uint32_t timeout_ms;
  std::string authority, host, port;
  std::shared_ptr<SSL_CTX> tls;
};

class GrpcClient::Socket {
 public:
  Socket() = default;
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() {
    if (handle_ >= 0) ::close(handle_);
  }

  void open(const Target& target) {
    connect(target);
    if (target.tls != nullptr) shake_hands(target);
  }

  void send(std::string_view bytes) {
    while (!bytes.empty()) {
      errno = 0;
      const ssize_t sent = tls_ != nullptr
                               ? SSL_write(tls_.get(), bytes.data(), static_cast<int>(bytes.size()))
                               : ::send(handle_, bytes.data(), bytes.size(), 0);
      if (sent > 0) {
        bytes.remove_prefix(static_cast<std::size_t>(sent));
      } else if (errno != EINTR) {
        fail("sending", sent);
      }
    }
  }

  [[nodiscard]] std::size_t receive(std::uint8_t* buffer, std::size_t size) {
    for (;;) {
      errno = 0;
      const ssize_t got = tls_ != nullptr ? SSL_read(tls_.get(), buffer, static_cast<int>(size))
                                          : ::recv(handle_, buffer, size, 0);
      if (got > 0) return static_cast<std::size_t>(got);
      if (errno != EINTR) fail("receiving", got);
    }
  }

 private:
  void connect(const Target& target) {
    addrinfo hints{}, *found = nullptr;
    hints.ai_socktype = SOCK_STREAM;
    if (const int error = ::getaddrinfo(target.host.c_str(), target.port.c_str(), &hints, &found))
      throw GrpcError(GrpcError::kUnavailable, target.host + ": " + ::gai_strerror(error));
    const std::unique_ptr<addrinfo, FreeWith<::freeaddrinfo>> addresses(found);
    const timeval timeout{target.timeout_ms / 1000, target.timeout_ms % 1000 * 1000};
    const int on = 1;
    int error = 0;
    for (; found != nullptr; found = found->ai_next) {
      handle_ = ::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
      if (handle_ >= 0) {
        ::setsockopt(handle_, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
        ::setsockopt(handle_, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
        ::setsockopt(handle_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        if (::connect(handle_, found->ai_addr, found->ai_addrlen) == 0) return;
      }
      error = errno;
      if (handle_ >= 0) ::close(std::exchange(handle_, -1));
    }
    throw_unavailable("connecting", error);
  }

  void shake_hands(const Target& target) {
    tls_ = listeners::make_client_connection(*target.tls, handle_, target.host);
    ERR_clear_error();
    errno = 0;
    const int result = SSL_connect(tls_.get());
    if (result == 1) return;
    if (const long verdict = SSL_get_verify_result(tls_.get()); verdict != X509_V_OK) {
      throw GrpcError(GrpcError::kUnknown, std::string("the server's certificate is refused: ") +
                                               X509_verify_cert_error_string(verdict));
    }
    fail("the TLS handshake", result);
  }

  [[noreturn]] void fail(const std::string& step, ssize_t result) {
    const int error = errno;
    if (tls_ != nullptr && SSL_get_error(tls_.get(), static_cast<int>(result)) == SSL_ERROR_SSL)
      throw GrpcError(GrpcError::kUnknown, "TLS failed: " + openssl_reason());
    throw_unavailable(step, error);
  }

  int handle_ = -1;
  std::shared_ptr<SSL> tls_;
};

/// One connection. It is useless after an exception.
class GrpcClient::Session {
 public:
  struct Exchange {
    std::string request;
    std::size_t sent = 0;
    std::string response;
    std::optional<int> status;
    std::string message;
    bool has_ended = false;
  };

  explicit Session(const Target& target) : target_(target) {
    socket_.open(target);
    nghttp2_session_callbacks* callbacks = nullptr;
    if (nghttp2_session_callbacks_new(&callbacks) != 0) throw std::bad_alloc();
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session* session = nullptr;
    const int result = nghttp2_session_client_new(&session, callbacks, &exchange_);
    nghttp2_session_callbacks_del(callbacks);
    if (result != 0) throw std::bad_alloc();
    session_.reset(session);
    constexpr std::int32_t kWindowBytes = 16 << 20;
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes},
                                               {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
    expect(nghttp2_submit_settings(session, 0, settings, std::size(settings)));
    expect(nghttp2_session_set_local_window_size(session, 0, 0, kWindowBytes));
  }

  Exchange run(std::string_view method, std::string_view request, std::string_view token) {
    exchange_ = {};
    exchange_.request.push_back('\0');
    for (int shift = 24; shift >= 0; shift -= 8)
      exchange_.request.push_back(static_cast<char>(request.size() >> shift));
    exchange_.request += request;
    submit(method, token);
    std::array<std::uint8_t, 64 << 10> buffer;
    for (flush(); !exchange_.has_ended; flush()) {
      if (nghttp2_session_want_read(session_.get()) == 0)
        throw GrpcError(GrpcError::kUnavailable, "the server is stopping, or lacks HTTP/2");
      const std::size_t size = socket_.receive(buffer.data(), buffer.size());
      expect(nghttp2_session_mem_recv(session_.get(), buffer.data(), size));
      if (exchange_.response.size() > kResponseBytesMax)
        throw GrpcError(GrpcError::kResourceExhausted, "the response is too large");
    }
    return std::move(exchange_);
  }

 private:
  static void expect(ssize_t result) {
    if (result >= 0) return;
    throw GrpcError(GrpcError::kUnavailable,
                    std::string("HTTP/2 failed: ") + nghttp2_strerror(static_cast<int>(result)));
  }

  void submit(std::string_view method, std::string_view token) {
    std::vector<nghttp2_nv> headers;
    const auto add = [&](std::string_view name, std::string_view value) {
      const auto bytes = [](std::string_view text) {
        return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
      };
      headers.push_back({bytes(name), bytes(value), name.size(), value.size(), 0});
    };
    add(":method", "POST");
    add(":scheme", target_.tls != nullptr ? "https" : "http");
    add(":path", method);
    add(":authority", target_.authority);
    add("content-type", "application/grpc");
    add("te", "trailers");
    if (!token.empty()) add("token", token);
    const nghttp2_data_provider body{{}, read_request};
    expect(nghttp2_submit_request(session_.get(), nullptr, headers.data(), headers.size(), &body,
                                  nullptr));
  }

  void flush() {
    for (;;) {
      const std::uint8_t* bytes = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_.get(), &bytes);
      expect(size);
      if (size == 0) return;
      socket_.send({reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(size)});
    }
  }

  static ssize_t read_request(nghttp2_session*, std::int32_t, std::uint8_t* buffer,
                              std::size_t size, std::uint32_t* flags, nghttp2_data_source*,
                              void* user) {
    Exchange& exchange = *static_cast<Exchange*>(user);
    size = exchange.request.copy(reinterpret_cast<char*>(buffer), size, exchange.sent);
    exchange.sent += size;
    if (exchange.sent == exchange.request.size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }

  static int on_header(nghttp2_session*, const nghttp2_frame*, const std::uint8_t* name_bytes,
                       std::size_t name_size, const std::uint8_t* value_bytes,
                       std::size_t value_size, std::uint8_t, void* user) {
    Exchange& exchange = *static_cast<Exchange*>(user);
    const std::string_view name(reinterpret_cast<const char*>(name_bytes), name_size);
    const std::string_view value(reinterpret_cast<const char*>(value_bytes), value_size);
    if (name == "grpc-message") exchange.message = readable_message(value);
    if (name == ":status" && value != "200") {
      exchange.status = GrpcError::kUnknown;
      exchange.message = "the server answers with HTTP status " + readable_message(value);
    }
    if (name == "grpc-status") {
      std::from_chars(value.data(), value.data() + value.size(),
                      exchange.status.emplace(GrpcError::kUnknown));
    }
    // An early refusal ends the call, although a part of the request is not sent.
    if (exchange.status.value_or(0) != 0 && exchange.sent < exchange.request.size())
      exchange.has_ended = true;
    return 0;
  }

  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t, const std::uint8_t* bytes,
                     std::size_t size, void* user) {
    static_cast<Exchange*>(user)->response.append(reinterpret_cast<const char*>(bytes), size);
    return 0;
  }

  static int on_close(nghttp2_session*, std::int32_t, std::uint32_t, void* user) {
    static_cast<Exchange*>(user)->has_ended = true;
    return 0;
  }

  const Target& target_;
  Socket socket_;
  Exchange exchange_;
  std::unique_ptr<nghttp2_session, FreeWith<nghttp2_session_del>> session_;
};

GrpcClient::GrpcClient(const Endpoint& endpoint, std::uint32_t timeout_ms)
    : url_(endpoint.url), target_(std::make_unique<Target>(endpoint, timeout_ms)) {}

GrpcClient::~GrpcClient() = default;

std::string GrpcClient::call(std::string_view method, std::string_view request) {
  has_sent_ = false;
  // Only a call that succeeds gives the connection back.
  std::unique_ptr<Session> session =
      session_ != nullptr ? std::move(session_) : std::make_unique<Session>(*target_);
  has_sent_ = true;
  Session::Exchange done = session->run(method, request, token_);
  if (!done.status) throw GrpcError(GrpcError::kUnavailable, "the server has reset the call");
  if (*done.status != 0) throw GrpcError(*done.status, done.message);
  std::size_t size = 0;
  for (const char byte : std::string_view(done.response).substr(0, kPrefixBytes))
    size = size << 8 | static_cast<unsigned char>(byte);
  if (done.response.size() != kPrefixBytes + size)
    throw GrpcError(GrpcError::kUnknown, "the response is not one uncompressed message");
  session_ = std::move(session);
  return std::move(done.response.erase(0, kPrefixBytes));
}

}  // namespace sluice::etcd
