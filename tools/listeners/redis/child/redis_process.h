// One redis-server process, from its empty start to its end.
//
//   constructor -> load() -> feed() ... -> promote()
//
// It starts as a replica of this node, so it never answers from an empty state. It never becomes a
// follower again: a former primary may have writes that the log has not.
//
// Its offsets are those of the log. Redis' own can differ from them (rewriter.h).
//
// One thread calls the functions, except where they say otherwise. They block, and throw Error.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/child/acl.h"
#include "tools/listeners/redis/child/channel.h"
#include "tools/listeners/redis/child/process.h"
#include "tools/listeners/redis/child/rewriter.h"
#include "tools/listeners/redis/child/settings.h"

namespace sluice::redis {

struct RedisProcessOptions {
  std::string program{};    // an absolute path
  std::string directory{};  // each start empties it
  Settings settings{};
  int silence_ms_max = -1;  // Redis has failed if no byte moves for this time; -1: no limit
};

/// Throws Error if the settings have io-threads, and the program would damage replies with them.
void refuse_faulty_threads(const RedisProcessOptions& options);

/// An RDB on its way from Redis.
class Dump {
 public:
  Dump(Channel channel, std::uint64_t offset) : channel_(std::move(channel)), offset_(offset) {}

  /// The RDB has the stream up to here.
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  /// Returns the next part, which is valid until the next call. Empty: the RDB has ended.
  [[nodiscard]] std::string_view next();
  void copy_to(const std::function<void(std::string_view)>& write);

 private:
  Channel channel_;
  std::uint64_t offset_;
  std::string mark_;  // follows the RDB
  std::size_t returned_bytes_ = 0;
};

/// Returns the address of a Unix socket, also if the directory's path is too long for one.
[[nodiscard]] Address address_in(const std::string& path, const Fd& directory, const char* name);

/// Redis 7 logs some warnings at each start, snapshot or promotion.
[[nodiscard]] bool is_routine_line(std::string_view line);

class RedisProcess {
 public:
  /// Another thread calls them.
  struct Events {
    std::function<void(const std::string& line)> on_log;
    std::function<void(const std::string& why)> on_failure;  // not after kill()
  };

  /// The process dies with the calling thread.
  RedisProcess(const RedisProcessOptions& options, Events events);
  ~RedisProcess();
  RedisProcess(const RedisProcess&) = delete;
  RedisProcess& operator=(const RedisProcess&) = delete;

  /// Waits until Redis answers, learns its version and commands, and restricts its users.
  void prepare();

  /// Gives Redis an RDB of `size_bytes`, after which the stream continues at `offset`. `next`
  /// returns its parts.
  void load(std::uint64_t offset, std::uint64_t size_bytes,
            const std::function<std::string_view()>& next);
  void load_nothing();
  [[nodiscard]] bool is_fresh() const { return bool(listener_); }

  /// The bytes can take 200 ms, so that Redis gets many commands at once.
  void feed(std::string_view bytes);
  /// For a Redis that ignores errors: feeds whole commands or transactions, and returns their
  /// errors.
  [[nodiscard]] std::vector<std::string> feed_and_wait(std::string_view write);
  [[nodiscard]] std::uint64_t fed_offset() const { return fed_offset_; }
  /// From now on Redis ends at a write that fails.
  void stop_ignoring_errors();
  /// True if a write of the stream has failed. Any thread.
  [[nodiscard]] bool has_refused_write() const;
  /// Waits until Redis has applied all bytes, which end at `offset`.
  void catch_up(std::uint64_t offset);

  /// In all databases.
  [[nodiscard]] std::uint64_t count_keys();

  struct Promoted {
    Channel control;          // for ROLE
    Channel stream;           // its input begins at the offset
    std::uint64_t shift = 0;  // Redis names, and expects, each offset plus this
  };
  [[nodiscard]] Promoted promote(std::uint64_t offset);

  /// Returns when Redis has forked. Any thread.
  [[nodiscard]] Dump begin_dump() const;

  /// Ends the process, and with it all calls. Any thread.
  void kill();
  /// Also waits for the last event.
  void stop();
  /// Adds how the process ended to the text of an error, if it has.
  [[nodiscard]] std::string explain(const std::string& error) const;

  /// Returns for how long a follower has not acknowledged its stream. Any thread.
  [[nodiscard]] std::uint64_t silence_ms() const { return follows_ ? silence_ms_.load() : 0; }
  [[nodiscard]] const Address& address() const { return address_; }
  /// Of the node's user.
  [[nodiscard]] const std::string& password() const { return password_; }
  /// True if a user other than the node's may have one.
  [[nodiscard]] bool may_have_password() const { return may_have_password_; }
  [[nodiscard]] pid_t process_id() const { return process_->id(); }
  /// "redis 7.0", after prepare().
  [[nodiscard]] const std::string& kind() const { return kind_; }
  /// The categories @read and @write, after prepare().
  [[nodiscard]] const CommandNames& reads() const { return reads_; }
  [[nodiscard]] const CommandNames& writes() const { return writes_; }
  /// After prepare(): true if a replica's COPY keeps expired fields that the primary's has dropped.
  [[nodiscard]] bool refuses_copy() const { return valkey_version_.starts_with("9."); }

 private:
  struct File {
    Fd descriptor;
    std::string content;
  };

  void write_file(const char* name, const std::string& content);
  void write_or_keep(File file);
  [[nodiscard]] Channel connect() const;
  [[nodiscard]] Channel connect_as_replica() const;
  void read_version();
  void avoid_faults_of_threads();
  [[nodiscard]] bool shake_hands(Channel& link) const;
  void accept_link();
  void check_alive() const;
  [[nodiscard]] std::uint64_t shift() const;
  void forget_shifts_before(std::uint64_t redis_offset);
  void drain_link();
  void on_tick();
  void on_output(const std::string& line);
  void on_end(const std::string& how);

  const Events events_;
  const std::string password_, link_password_, replication_id_;
  const int silence_ms_max_;
  const bool user_chooses_prefetch_, may_have_password_;
  Fd directory_;
  Address address_;
  Fd listener_;  // until Redis has connected to it
  Channel link_, control_;
  std::string kind_, valkey_version_;
  CommandNames reads_, writes_;
  std::optional<std::chrono::steady_clock::time_point> heard_at_;  // only for drain_link()
  std::atomic<bool> follows_ = false, is_killed_ = false;
  std::atomic<std::uint64_t> silence_ms_ = 0;
  std::uint64_t fed_offset_ = 0, errors_returned_ = 0;
  mutable std::mutex mutex_;  // guards the next four
  std::string last_lines_, end_;
  std::deque<std::string> errors_;  // the last ones of the stream
  std::vector<File> unwritten_;
  std::size_t shifts_max_ = 1;         // beyond that, it forgets those that Redis has passed
  mutable std::mutex rewriter_mutex_;  // guards the next two
  std::optional<Rewriter> rewriter_;   // only for a server that needs it
  mutable int beginning_dumps_ = 0;
  std::optional<Process> process_;
};

}  // namespace sluice::redis
