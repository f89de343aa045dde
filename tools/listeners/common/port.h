// The ports of a listener and their connections: it accepts, limits and evicts them, and advances
// those that have news. All of it runs on the loop's thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/common/loop.h"
#include "tools/listeners/common/refusal_log.h"

namespace sluice::listeners {

/// One listening socket.
class Port {
 public:
  /// Takes `socket`. `on_socket` takes the socket of each new client.
  Port(Loop& loop, io::Handle socket, RefusalLog& refusals,
       std::function<void(io::Handle)> on_socket)
      : loop_(loop), socket_(socket), refusals_(refusals), on_socket_(std::move(on_socket)) {}
  /// Precondition: it never accepted, or Loop::end() has followed close().
  ~Port() { close_socket(); }

  /// Call it in each round of the loop.
  void settle() {
    if (state_ == State::kOpen && !accept_.pending()) loop_.io().accept(accept_, socket_);
  }
  /// Clients are refused from one of the next rounds on.
  void close();

 private:
  enum class State : std::uint8_t { kOpen, kPaused, kClosed };

  void on_accept(std::int32_t result);
  void close_socket();

  Loop& loop_;
  io::Handle socket_;
  RefusalLog& refusals_;
  const std::function<void(io::Handle)> on_socket_;
  State state_ = State::kOpen;
  io::Completion accept_ = io::Completion::bind<&Port::on_accept>(this);
};

struct ConnectionLimit {
  std::size_t connections_max = 0;
  /// The reasons in the log: for a new client, and for a connection that gives way to one.
  std::function<std::string(std::size_t connection_count)> why_refused{};
  std::string_view why_evicted{};
  /// If connections move to the Ports of other threads: the number of all. Their owner counts them.
  const std::atomic<std::size_t>* total = nullptr;
};

/// A Connection has advance(), close(why), has_ended(), and is_stranger(), which is true while it
/// is open and has no admitted request.
template <class Connection>
class Ports {
 public:
  using Make = std::function<std::unique_ptr<Connection>(std::uint64_t id, io::Handle socket)>;
  using Connections = std::map<std::uint64_t, std::unique_ptr<Connection>>;  // the oldest first

  /// Before it is destroyed, call stop() and then Loop::end().
  Ports(Loop& loop, ConnectionLimit limit, RefusalLog refusals)
      : loop_(loop), limit_(std::move(limit)), refusals_(std::move(refusals)) {}

  /// Takes a listening socket. The limit counts the connections of all ports.
  void add(io::Handle socket, Make make) {
    ports_.emplace_back(
        loop_, socket, refusals_,
        [this, maker = std::move(make)](io::Handle client) { admit(client, maker); });
  }

  /// Accepts, and advances the touched connections. Returns false if there were none. `on_end` gets
  /// the id of each connection that is destroyed.
  template <class OnEnd>
  bool settle(OnEnd on_end) {
    for (Port& port : ports_) port.settle();
    if (touched_.empty()) return false;
    advancing_.swap(touched_);
    for (const std::uint64_t id : advancing_)
      if (!advance(id)) on_end(id);
    advancing_.clear();
    return true;
  }
  /// The next settle() advances the connection.
  void touch(std::uint64_t id) {
    if (touched_.empty()) loop_.note_news();
    touched_.push_back(id);
  }
  /// Advances a connection now. Returns false if that has ended it.
  bool advance(std::uint64_t id) {
    const auto found = connections_.find(id);
    if (found == connections_.end()) return true;
    found->second->advance();
    if (!found->second->has_ended()) return true;
    connections_.erase(found);
    return false;
  }

  /// Gives up a connection without pending operations, for adopt() on another thread.
  [[nodiscard]] std::unique_ptr<Connection> release(std::uint64_t id) {
    return std::move(connections_.extract(id).mapped());
  }
  void adopt(std::uint64_t id, std::unique_ptr<Connection> connection) {
    connections_.emplace(id, std::move(connection));
    touch(id);
  }

  /// Takes no more connections.
  void close_ports() {
    for (Port& port : ports_) port.close();
  }
  /// The same, and closes all connections.
  void stop() {
    close_ports();
    for (const auto& [id, connection] : connections_) connection->close("");
  }

  [[nodiscard]] const Connections& connections() const { return connections_; }
  void note_refusal(std::string_view address, std::string_view why) {
    refusals_.note(loop_.now_ns(), address, why);
  }

 private:
  void admit(io::Handle socket, const Make& make) {
    const std::size_t count = limit_.total != nullptr ? limit_.total->load() : connections_.size();
    if (count >= limit_.connections_max && !evict()) {
      note_refusal(loop_.io().peer_address(socket), limit_.why_refused(count));
      return loop_.io().close(socket);
    }
    ++last_id_;
    connections_.emplace(last_id_, make(last_id_, socket));
    touch(last_id_);
  }

  /// Clients that never log in must not keep users out.
  bool evict() {
    const auto oldest = std::ranges::find_if(
        connections_, [](const auto& entry) { return entry.second->is_stranger(); });
    if (oldest == connections_.end()) return false;
    oldest->second->close(limit_.why_evicted);
    return true;
  }

  Loop& loop_;
  const ConnectionLimit limit_;
  RefusalLog refusals_;
  std::list<Port> ports_;
  std::uint64_t last_id_ = 0;
  std::vector<std::uint64_t> touched_, advancing_;
  Connections connections_;
};

}  // namespace sluice::listeners
