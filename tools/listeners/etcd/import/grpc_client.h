// A blocking client for unary gRPC calls, with or without TLS. The process must ignore SIGPIPE.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

namespace sluice::etcd {

struct Endpoint {
  std::string url;  // http://HOST:PORT or https://HOST:PORT
  // PEM files, as etcdctl takes them. Without `cacert`, the system's authorities count.
  std::string cacert, cert, key;
};

struct GrpcError : std::runtime_error {
  static constexpr int kUnknown = 2, kResourceExhausted = 8, kUnavailable = 14;
  GrpcError(int given_code, const std::string& message)
      : std::runtime_error(message), code(given_code) {}
  int code;
};

class GrpcClient {
 public:
  static constexpr std::size_t kResponseBytesMax = 128 << 20;

  /// Does not connect yet. Throws std::invalid_argument for a bad URL or file.
  GrpcClient(const Endpoint& endpoint, std::uint32_t timeout_ms);
  ~GrpcClient();

  [[nodiscard]] const std::string& url() const { return url_; }
  /// Returns false if the last call has failed before it had a connection.
  [[nodiscard]] bool has_sent() const { return has_sent_; }
  /// Sends the token of etcd's Authenticate with the following calls.
  void set_token(std::string token) { token_ = std::move(token); }

  /// Returns the response. It connects if necessary.
  ///
  /// Errors    GrpcError, with the server's code or one of these:
  ///             kUnavailable        no connection, or no bytes for the time-out
  ///             kResourceExhausted  the response exceeds kResponseBytesMax
  ///             kUnknown            TLS is refused, or the server does not speak gRPC
  [[nodiscard]] std::string call(std::string_view method, std::string_view request);

 private:
  struct Target;
  class Socket;
  class Session;

  std::string url_;
  std::string token_;
  bool has_sent_ = false;
  std::unique_ptr<Target> target_;
  std::unique_ptr<Session> session_;
};

}  // namespace sluice::etcd
