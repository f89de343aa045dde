// A connection to the Redis from which an import copies. Its calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/child/resp.h"
#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/proxy/buffer.h"
#include "tools/listeners/redis/proxy/sockets.h"

struct ssl_st;

namespace sluice::redis {

struct SourceOptions {
  std::string address{};
  std::string user{}, password{};  // no password: no login
  bool has_tls = false;
  std::string cacert{};  // empty: the authorities of the system
  std::string cert{}, key{};
  /// A primary sends a PING each 10 s by default, and Redis' own replicas wait 60 s.
  std::uint32_t silence_ms_max = 60'000;
};

/// The source cannot be reached, or refuses something. That may pass.
struct SourceError : Error {
  using Error::Error;
};

/// Its functions throw SourceError. They throw Error soon after `is_stopping` returns true.
class SourceLink {
 public:
  /// Connects, and logs in.
  SourceLink(const SourceOptions& options, std::function<bool()> is_stopping);

  void send(std::string_view bytes);
  /// Adds to input() what has come, up to some hundred kilobytes. Returns false if nothing has come
  /// within `wait_ms`.
  bool receive_some(int wait_ms);
  /// Adds at least one byte.
  void receive_more();
  [[nodiscard]] Buffer& input() { return input_; }
  /// Skips the empty lines by which Redis keeps a replica waiting.
  [[nodiscard]] std::string receive_line();

  /// Returns the reply, which may be an error.
  [[nodiscard]] Value ask(const std::vector<std::string>& command);
  /// Throws if the reply is an error.
  Value call(const std::vector<std::string>& command);

  [[noreturn]] void fail(const std::string& problem) const;

 private:
  void connect();
  void shake_hands(const SourceOptions& options);
  /// Returns false if `wait_ms` has passed.
  bool await(short events, int wait_ms);
  void await_or_fail(short events);
  /// After a call that has moved no byte: returns the events for which it must wait.
  [[nodiscard]] short wanted_after(long result, short events) const;
  void receive_part_of_reply();

  const std::string address_;
  const int silence_ms_max_;
  const std::function<bool()> is_stopping_;
  Fd socket_;
  std::shared_ptr<ssl_st> tls_;
  Buffer input_;
};

}  // namespace sluice::redis
