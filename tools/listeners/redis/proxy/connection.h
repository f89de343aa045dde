// A client's connection, and the one that carries its bytes on: to this node's Redis if that is the
// primary, or else to the primary's node (greeting.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/proxy/greeting.h"
#include "tools/listeners/redis/proxy/loop.h"
#include "tools/listeners/redis/proxy/session.h"

namespace sluice::redis {

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  enum class State : std::uint8_t {
    kGreeting,   // from another node, which has not named its takeover yet
    kWaiting,    // for a primary
    kDialing,    // the primary's node has not answered yet
    kLocal,      // its replies are held
    kForwarded,  // the primary's node holds its replies
    kClosing,    // its server is gone, and the client gets the last replies
    kSuccessor,  // from the next primary's node, which waits until this one closes it
    kRefused,    // it sends an error, and closes
    kClosed,
  };

  /// The proxy.
  class Owner {
   public:
    virtual ~Owner() = default;
    /// Call serve(), keep_successor() or decline().
    virtual void on_greeting(Connection& connection, const Greeting& greeting) = 0;
    /// Call release() with the same bytes when they may leave.
    virtual void hold(Connection& connection, std::string_view replies) = 0;
    /// If it returns false, call update() when Redis may get commands again.
    virtual bool admits_commands(Connection& connection) = 0;
    /// True while commands and replies wait for a repair. Only in the state kLocal.
    [[nodiscard]] virtual bool awaits_repair() const = 0;
    /// A command waits for Redis' offset or for replies: call update() after the next turn. In the
    /// state kWaiting: dial again at once.
    virtual void on_waiting(Connection& connection) = 0;
    /// Call answer_kill() later.
    virtual void on_kill(Connection& connection, std::vector<std::string> words) = 0;
    /// It has begun to leave. Unblock it in Redis, as long as is_awaiting_redis().
    virtual void on_leaving(Connection& connection) = 0;
    /// The server has hung up, and replies wait for the client. Call close_if_delivered() and
    /// close_if_stalled() regularly.
    virtual void on_lingering(Connection& connection) = 0;
    virtual void on_state(Connection& connection, State before) = 0;

    std::size_t buffered_bytes = 0;  // of all connections
    /// They read all that they get, but further messages may wait in Redis.
    std::size_t lagging_subscribers = 0;
  };

  Connection(Loop& loop, Owner& owner, Fd socket, std::unique_ptr<Cipher> cipher,
             bool is_from_node);

  /// In the state kWaiting or kGreeting: goes on with a socket to Redis.
  void serve(Fd redis, std::shared_ptr<Session::Shared> shared);
  /// In the state kGreeting.
  void keep_successor();
  void decline();
  /// In the state kWaiting: goes on with a socket to the primary's node. Choose its address by
  /// failed_dials().
  void dial(Fd node, std::unique_ptr<Cipher> cipher, std::uint64_t key);
  [[nodiscard]] std::size_t failed_dials() const { return failed_dials_; }
  void skip_address() { ++failed_dials_; }
  /// The primary has changed.
  void forget_dials() { failed_dials_ = 0; }
  /// In the state kDialing: waits again. No byte of the client has left.
  void hang_up();
  /// Before any byte of the client has left: answers with this line.
  void refuse(std::string_view error);

  /// While it relays: takes no more commands, delivers the replies to earlier ones, and closes.
  void leave();
  /// While it relays: gives up the server, and the replies that are not released.
  void cut_off();
  /// The same, unless the primary's node has closed its end, and so has sent all replies.
  void cut_off_if_open();
  void close();
  void close_if_delivered();
  /// Closes it if the client has taken no byte since the last call, or since on_lingering().
  void close_if_stalled();

  void release(std::string_view replies);
  /// Returns how many of its oldest held bytes need no offset.
  [[nodiscard]] std::size_t exempt_bytes() const {
    return session_ ? session_->matcher().exempt_bytes() : 0;
  }
  void answer_kill(std::string reply);
  /// Follows a change of its buffers or of the owner's limits.
  void update();

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool relays() const {
    return state_ == State::kLocal || state_ == State::kForwarded;
  }
  /// 0: it has no connection to this node's Redis yet, or any more.
  [[nodiscard]] std::uint64_t redis_id() const { return session_ ? session_->id() : 0; }
  [[nodiscard]] bool is_awaiting_redis() const {
    return redis_id() != 0 && !server_.has_hung_up() && !session_->matcher().is_idle();
  }
  /// True if it has replies that the client's machine has not acknowledged, or may get some.
  [[nodiscard]] bool owes_replies() const {
    return relays() || (state_ == State::kClosing && !client_.has_delivered());
  }

  Endpoints endpoints;         // the owner sets them; a forwarding node's greeting replaces them
  Clock::time_point deadline;  // for the owner

 private:
  void on_client(bool is_readable);
  void on_server(bool is_readable);
  void take_greeting();
  void take_welcome(std::string_view bytes);
  void begin_relay(State state);
  void take_commands(std::string_view bytes);
  void pass_commands();
  void hold(std::string_view replies);
  void begin_leaving();
  void begin_closing();
  void follow_ends();
  [[nodiscard]] bool has_given_up() const;
  void watch_subscriber(std::size_t read_bytes, std::size_t room);
  void set_lagging(bool lags);
  void set_state(State state);
  [[nodiscard]] bool takes_commands() const;
  [[nodiscard]] std::size_t reply_room() const;

  Owner& owner_;
  Stream client_, server_;
  State state_;
  const bool is_from_node_;
  bool is_paused_ = false, is_leaving_ = false;
  bool lags_ = false, has_large_read_ = false;  // of a subscriber; the latter since a release
  std::size_t unchecked_bytes_ = 0;             // of its messages, since Redis had none left
  std::size_t failed_dials_ = 0;
  Buffer early_;                      // from the client, before the relay begins
  std::unique_ptr<Session> session_;  // only in the state kLocal
  std::size_t held_bytes_ = 0, counted_bytes_ = 0;
  std::optional<std::uint64_t> taken_bytes_;  // by the client, while the connection lingers
};

}  // namespace sluice::redis
