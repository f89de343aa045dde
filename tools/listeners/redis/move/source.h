// The Redis from which an import copies: one connection as its replica, and one for its offset and
// its pause. The functions block, and throw as those of SourceLink.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/log/stream_tail.h"
#include "tools/listeners/redis/move/source_link.h"

namespace sluice::redis {

class Source {
 public:
  Source(SourceOptions options, std::function<bool()> is_stopping)
      : options_(std::move(options)), is_stopping_(std::move(is_stopping)) {}

  /// Checks that it is a primary with all of its keys, and if wanted that pause() is allowed.
  void check(bool needs_pause);

  /// Connects anew. Returns true if the stream continues at offset(). Otherwise call receive_rdb().
  /// `kind` names the Redis that will load it, as "valkey 9.1".
  [[nodiscard]] bool attach(const std::string& kind);
  void receive_rdb(const std::function<void(std::string_view)>& write);
  /// The RDB is stored, so a later attach() may continue.
  void begin_stream();
  /// Call it often while the stream is not read. It throws nothing.
  void keep_alive();

  /// Waits briefly. Returns whole commands and transactions from offset() on, or nothing.
  [[nodiscard]] std::string_view receive_commands();
  /// These bytes of receive_commands() are stored.
  void advance(std::size_t size_bytes);
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  /// Asks for the end of the stream. Throws unless it is still the primary of that stream.
  [[nodiscard]] std::uint64_t ask_end();

  /// Returns the reply to PUBSUB NUMSUB, which may be an error.
  [[nodiscard]] Value ask_subscribers(const std::string& channel);

  /// Redis runs no write, and lets no key expire, until resume() or its restart. A later ask_end()
  /// uses the same connection, so its success shows that Redis has not restarted.
  void pause();
  [[nodiscard]] bool may_be_paused() const { return may_be_paused_; }
  /// Ends this object's pause, if it can. It throws nothing, and also works after a signal.
  void resume();

 private:
  using Time = std::chrono::steady_clock::time_point;

  [[nodiscard]] SourceLink& control();
  [[nodiscard]] std::string ask_info_of_primary();
  void acknowledge();

  const SourceOptions options_;
  const std::function<bool()> is_stopping_;
  std::optional<SourceLink> stream_, control_;
  std::string replication_id_;
  std::uint64_t offset_ = 0;
  bool can_continue_ = false, may_be_paused_ = false;
  StreamTail tail_;
  Time heard_at_, sent_at_;
};

}  // namespace sluice::redis
