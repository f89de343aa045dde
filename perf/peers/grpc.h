// The calls of one gRPC connection, for a load generator that shares its cores with the servers.
//
// It writes and reads HTTP/2's frames itself, and leaves only the decoding of headers to nghttp2.
// With nghttp2's sessions, a call cost the client nearly as much as the thread that served it.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "perf/peers/socket.h"

namespace sluice::peers {

/// Its functions throw std::runtime_error if the connection or a call fails.
class GrpcConnection {
 public:
  /// The tag of a call with many answers.
  static constexpr std::uint32_t kStreamTag = ~std::uint32_t{0};
  struct Answer {
    std::uint32_t tag;
    std::string message;
  };

  explicit GrpcConnection(const std::string& address);
  ~GrpcConnection() { nghttp2_hd_inflate_del(inflater_); }
  GrpcConnection(const GrpcConnection&) = delete;
  GrpcConnection& operator=(const GrpcConnection&) = delete;

  void call(std::string_view path, std::string_view message, std::uint32_t tag);
  void send();
  void receive();

  /// The caller removes those that it has handled.
  std::vector<Answer>& answers() { return answers_; }
  Socket& socket() { return socket_; }

 private:
  struct Call {
    std::uint32_t tag = 0;
    std::int64_t credit_bytes = 0;  // beyond the first window of a stream
    std::size_t received_bytes = 0;
    std::string out = {}, in = {};
  };

  void put_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream,
                 std::string_view body);
  void put_headers(std::string_view path, std::uint32_t stream);
  void put_window(std::uint32_t stream, std::size_t bytes);
  [[nodiscard]] bool put_data(std::uint32_t stream, Call& call);
  void on_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream, std::string_view body);
  void on_data(std::uint32_t stream, std::string_view body);
  void on_headers(std::uint8_t flags, std::uint32_t stream, std::string_view block);

  std::string address_;
  Socket socket_;
  nghttp2_hd_inflater* inflater_ = nullptr;
  std::string path_;  // of the last call
  std::uint32_t next_stream_ = 1;
  std::unordered_map<std::uint32_t, Call> calls_;
  std::deque<std::uint32_t> unsent_;  // streams that wait for a window
  std::int64_t window_bytes_ = NGHTTP2_INITIAL_CONNECTION_WINDOW_SIZE;
  std::int64_t stream_window_bytes_ = NGHTTP2_INITIAL_WINDOW_SIZE;
  std::size_t received_bytes_ = 0;  // since the server's window was last raised
  std::vector<Answer> answers_;
};

}  // namespace sluice::peers
