// The primary's part of the proxy: it moves Redis' stream into the log, and holds replies until
// the Gate lets them go. It runs in the proxy's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "engine/listener/listener_host.h"
#include "engine/replica/replica.h"
#include "tools/listeners/redis/log/gate.h"
#include "tools/listeners/redis/machine.h"
#include "tools/listeners/redis/proxy/connection.h"
#include "tools/listeners/redis/proxy/pace.h"

namespace sluice::redis {

/// The proxy's thread writes them, and any thread reads them.
struct ProxyFigures {
  std::atomic<std::uint64_t> is_primary = 0, connections = 0, forwarded_connections = 0;
  std::atomic<std::uint64_t> buffered_bytes = 0, uncommitted_bytes = 0, rounds = 0,
                             read_barriers = 0;
  std::atomic<Clock::time_point> answered_at{};  // when the primary last named its offset
  std::atomic<bool> is_busy = false;             // it answers BUSY
};

class Primary : public std::enable_shared_from_this<Primary> {
 public:
  /// The references outlive the Primary, and the loop outlives the replica.
  struct Context {
    Loop& loop;
    AnyReplica& replica;  // of a Machine
    const ListenerHost& host;
    ProxyFigures& figures;
    Clock::duration silence_max;  // of Redis, after which it is replaced
    Clock::duration timeout;      // of a write that finds no space
  };

  Primary(const Context& context, Promotion promotion);

  void hold(Connection& connection, std::string_view replies);
  /// Call it after each turn of the loop, and at next_step_at().
  void step();
  [[nodiscard]] Clock::time_point next_step_at() const;

  /// Not empty: Redis may have writes that the log will never have. No reply leaves any more.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  /// True once after replies were dropped, because no majority confirmed them.
  [[nodiscard]] bool take_lost_replies() { return std::exchange(lost_replies_, false); }

  /// Call it before commands are read. It also tells the sessions whether the disks are full.
  [[nodiscard]] bool admits_commands();
  /// True while a script runs for so long that Redis answers ROLE with an error.
  [[nodiscard]] bool is_busy() const { return is_busy_; }
  /// True while no majority can apply the log. That has no limit of time.
  [[nodiscard]] bool holds_replies() const { return *holds_replies_; }

  /// Runs a command as the node's user. `on_reply` runs in a later turn, while the Primary lives.
  void ask(const std::vector<std::string>& command, std::function<void(const Value&)> on_reply);
  /// Ends the blocking command of a client with an error, if it has one.
  void unblock(std::uint64_t redis_id);

  [[nodiscard]] const std::shared_ptr<Session::Shared>& shared() const { return shared_; }
  [[nodiscard]] std::uint64_t takeover_id() const { return takeover_id_; }
  [[nodiscard]] const Address& redis_address() const { return server_->address(); }

 private:
  void on_stream(bool is_readable);
  void on_control(bool is_readable);
  void on_role(const Value& role);
  void ask_role();
  void close_round();
  void acknowledge();
  void propose_pieces();
  /// Returns false if the disks are too full for it.
  [[nodiscard]] bool propose(const Cutter::Taken& piece);
  [[nodiscard]] std::size_t piece_bytes_max() const;
  void confirm_by_read();
  void release_rounds();
  void fail(std::string problem);
  [[nodiscard]] std::uint64_t uncommitted_bytes() const;
  [[nodiscard]] bool has_stream_room() const;

  const Context context_;
  const std::uint64_t takeover_id_;
  const std::uint64_t shift_;  // of Redis' offsets
  const std::shared_ptr<const RedisProcess> server_;
  const std::shared_ptr<const std::atomic<bool>> holds_replies_;
  Stream control_, stream_;
  Buffer answer_;
  std::deque<std::function<void(const Value&)>> askers_;  // of the unanswered commands
  std::unordered_set<std::uint64_t> unblocking_;
  const std::shared_ptr<Session::Shared> shared_ = std::make_shared<Session::Shared>();
  std::optional<Cutter::Taken> refused_;  // for lack of space
  Clock::time_point refused_at_, retry_at_, disks_seen_at_;
  Gate<Connection> gate_;
  Pace pace_;
  std::size_t proposed_bytes_ = 0;
  bool awaits_offset_ = false, lost_replies_ = false;
  bool is_busy_ = false;
  Clock::time_point ask_again_at_ = Clock::time_point::max();
  Clock::time_point asked_at_, ticked_at_, checked_at_, writes_due_at_ = Clock::time_point::max();
  std::string problem_;
};

}  // namespace sluice::redis
