// A client's connection, and the one that carries its bytes on: to this node's Redis if that is the
// primary, or else to the primary's node.
//
// A forwarding node first sends "SLRF", the version (u8) and a key (u64), from claim and cluster.
// The primary answers with one byte, or closes. Only readers of the log know the key.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "tools/listeners/redis/log/reply_matcher.h"
#include "tools/listeners/redis/proxy/loop.h"

namespace sluice::redis {

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  enum class State : std::uint8_t {
    kGreeting,   // from another node, which has not named its claim yet
    kWaiting,    // for a primary
    kDialing,    // the primary's node has not answered yet
    kLocal,      // its replies are held
    kForwarded,  // the primary's node holds its replies
    kRefused,    // it sends an error, and closes
    kClosed,
  };

  /// The proxy.
  class Owner {
   public:
    virtual ~Owner() = default;
    /// Another node forwards a client with this key. Call serve() or close().
    virtual void on_greeting(Connection& connection, std::uint64_t key) = 0;
    /// Call release() with the same bytes when they may leave.
    virtual void hold(Connection& connection, std::string_view replies) = 0;
    /// If it returns false, call update() when Redis may get commands again.
    virtual bool admits_commands(Connection& connection) = 0;
    /// The server has hung up, and replies wait for the client. Call close_if_stalled() regularly.
    virtual void on_lingering(Connection& connection) = 0;
    virtual void on_state(Connection& connection, State before) = 0;

    std::size_t buffered_bytes = 0;  // of all connections
  };

  Connection(Loop& loop, Owner& owner, Fd socket, std::unique_ptr<Cipher> cipher,
             bool is_from_node);

  /// In the state kWaiting or kGreeting: goes on with a socket to Redis.
  void serve(Fd redis);
  /// In the state kWaiting: goes on with a socket to the primary's node.
  void dial(Fd node, std::unique_ptr<Cipher> cipher, std::uint64_t key);
  /// In the state kDialing: waits again. No byte of the client has left.
  void hang_up();
  /// Before any byte of the client has left: answers with this line.
  void refuse(std::string_view error);
  void close();
  /// Closes it if the client has taken no byte since the last call, or since on_lingering().
  void close_if_stalled();

  void release(std::string_view replies);
  /// Returns how many of its oldest held bytes need no offset.
  [[nodiscard]] std::size_t exempt_bytes() const {
    return state_ == State::kLocal ? matcher_.exempt_bytes() : 0;
  }
  /// Follows a change of its buffers or of the owner's limits.
  void update();

  [[nodiscard]] State state() const { return state_; }

  Clock::time_point deadline;  // for the owner

 private:
  void on_client(bool is_readable);
  void on_server(bool is_readable);
  void take_greeting();
  void begin_relay(State state);
  void set_state(State state);
  [[nodiscard]] bool relays() const {
    return state_ == State::kLocal || state_ == State::kForwarded;
  }
  [[nodiscard]] std::size_t reply_room() const;
  /// The server has ended, and the client's socket has all replies.
  [[nodiscard]] bool has_sent_all() const;

  Owner& owner_;
  Stream client_, server_;
  State state_;
  const bool is_from_node_;
  bool is_paused_ = false;
  Buffer early_;          // from the client, before the relay begins
  ReplyMatcher matcher_;  // only in the state kLocal
  std::size_t held_bytes_ = 0, counted_bytes_ = 0;
  std::optional<std::uint64_t> taken_bytes_;  // by the client, while the connection lingers
};

}  // namespace sluice::redis
