// A connection to the node's own Redis whose calls block. They throw Error when Redis ends.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/child/resp.h"
#include "tools/listeners/redis/proxy/buffer.h"
#include "tools/listeners/redis/proxy/sockets.h"

namespace sluice::redis {

class Channel {
 public:
  Channel() = default;
  /// The socket itself must not block.
  explicit Channel(Fd socket) : socket_(std::move(socket)) {}

  /// A call throws if no byte moves for this time. -1: no limit.
  void set_timeout_ms(int timeout_ms) { timeout_ms_ = timeout_ms; }

  void send(std::string_view bytes);
  /// Skips the empty lines by which Redis keeps a replica waiting.
  [[nodiscard]] Value receive();
  [[nodiscard]] std::string receive_line();
  /// Adds at least one byte to input().
  void receive_more();
  [[nodiscard]] Buffer& input() { return input_; }

  /// Returns the reply, which may be an error.
  [[nodiscard]] Value ask(const std::vector<std::string>& command);
  /// Throws if the reply is an error.
  Value call(const std::vector<std::string>& command);

  [[nodiscard]] const Fd& socket() const { return socket_; }
  [[nodiscard]] Fd take_socket() { return std::move(socket_); }

 private:
  void await(short events);
  void skip_empty_lines();
  void receive_part_of_reply();

  Fd socket_;
  Buffer input_;
  int timeout_ms_ = -1;
};

}  // namespace sluice::redis
