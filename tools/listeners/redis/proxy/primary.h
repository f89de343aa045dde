// The primary's part of the proxy: it moves Redis' stream into the log, and holds replies until
// the Gate lets them go. It runs in the proxy's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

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

  [[nodiscard]] bool admits_commands() const;
  [[nodiscard]] bool is_idle() const { return gate_.open.empty() && gate_.rounds.size() == 0; }
  [[nodiscard]] std::uint64_t claim_id() const { return claim_id_; }
  [[nodiscard]] const Address& redis_address() const { return server_->address(); }

 private:
  void on_stream(bool is_readable);
  void on_control(bool is_readable);
  void on_role(const Value& role);
  void ask_role();
  void close_round();
  void acknowledge();
  void propose_pieces();
  void confirm_by_read();
  void release_rounds();
  void fail(std::string problem);
  [[nodiscard]] std::uint64_t uncommitted_bytes() const;
  [[nodiscard]] bool has_stream_room() const;

  const Context context_;
  const std::uint64_t claim_id_;
  const std::shared_ptr<const Server> server_;
  Stream control_, stream_;
  Buffer answer_;
  Gate<Connection> gate_;
  Pace pace_;
  std::size_t proposed_bytes_ = 0;
  bool awaits_offset_ = false, lost_replies_ = false;
  bool is_busy_ = false;  // a script runs for so long that Redis answers ROLE with an error
  Clock::time_point ask_again_at_ = Clock::time_point::max();
  Clock::time_point asked_at_, ticked_at_, checked_at_, writes_due_at_ = Clock::time_point::max();
  std::string problem_;
};

}  // namespace sluice::redis
