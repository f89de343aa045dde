// The connections that others dialled. Until its hello was accepted, nobody knows whose a
// connection is. Then it is a node's or a client's (Hellos decides), and its frames go to
// PeerRequests or to ClientRequests.
//
// What a connection may cost is bounded here, whatever the other side does:
//   silence      a connection without a hello is closed after 5 s (30 s in a burst), or when no
//                slot is free
//   few places   clients leave room for nodes and operators (HelloRules)
//   slow reader  one that does not take its answers is closed when they exceed a bound, or when
//                others need the memory that they lie in
//
// A round of the loop visits only the active connections. An idle client leaves their list, and
// returns with its next frame, with an answer for it (find_client()), or with its end.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "engine/io/io.h"
#include "engine/net/connection.h"
#include "engine/replication/peer_link.h"
#include "engine/replication/peer_requests.h"
#include "engine/replication/peer_session.h"
#include "engine/serving/client_ref.h"
#include "engine/serving/client_requests.h"
#include "engine/serving/client_session.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/rota.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

class Gate;
class Hellos;

struct Inbound {
  serving::ClientRef ref;  // its slot and generation in Connections, whoever it is
  std::unique_ptr<net::Connection> connection;
  io::Handle socket = io::Handle::kNone;  // the connection owns it
  /// Empty until its hello was accepted.
  std::variant<std::monostate, replication::PeerSession, serving::ClientSession> session;
  std::uint8_t version = 1;                // that its hello named
  ShardId asked_shard{};                   // by its hello
  bool refused = false;                    // its hello: to be closed when the reply has left
  bool from_operator = false;              // its hello says so
  std::shared_ptr<access::Guest> guest{};  // nullptr: the shard has no Gate
  bool active = false;                     // in Connections::active()
  std::size_t counted_bytes = 0;           // its memory, when it was last active
  std::uint64_t certificate_told_s = 0;    // see Hellos::tell_certificate()
  std::uint64_t cluster_identity = 0;      // that its hello named
  bool knows_identity = false;

  [[nodiscard]] bool is_new() const { return session.index() == 0; }
  /// It has not said hello. (One that waits until its hello can be judged has a frame in stock.)
  [[nodiscard]] bool is_silent() const {
    return is_new() && !refused && !connection->stalled() && !connection->closing();
  }
  [[nodiscard]] bool ends() const { return connection->closing() || connection->finishing(); }
  [[nodiscard]] replication::PeerSession* peer() {
    return std::get_if<replication::PeerSession>(&session);
  }
  [[nodiscard]] serving::ClientSession* client() {
    return std::get_if<serving::ClientSession>(&session);
  }

  /// A client that waits for no room, and has nothing to be sent.
  [[nodiscard]] bool is_idle() const {
    return std::holds_alternative<serving::ClientSession>(session) && !ends() &&
           !connection->stalled() && queued_bytes() == 0;
  }

  /// Bytes that the other side has not taken yet.
  [[nodiscard]] std::size_t queued_bytes() const {
    if (const auto* peer = std::get_if<replication::PeerSession>(&session))
      return peer->queued_bytes();
    if (const auto* client = std::get_if<serving::ClientSession>(&session))
      return client->queued_bytes();
    return connection->out().queued_bytes();
  }
};

class Connections : private net::Connection::Owner {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// Nothing came on the connection of a peer for an election time-out, or it closes.
    virtual void on_peer_silent(const replication::PeerSession& session) = 0;
    /// Requests that stay in their sockets may find room now.
    virtual void on_room() = 0;
    /// A node has sent a frame that is not one of Raft.
    virtual net::Connection::Taken on_other_frame(replication::PeerSession& from,
                                                  const FrameView& frame) = 0;
  };

  /// All outlive this.
  Connections(io::Io& io, const ShardOptions& options, storage::GroupCommit& commit,
              replication::PeerRequests& peer_requests, serving::ClientRequests& client_requests,
              Hellos& hellos, Reporter& reporter, Events& events);

  /// Takes connections from the listeners, if this shard has them.
  void start();
  /// A connection that shard 0 accepted, and whose hello names this shard.
  void take_over(net::Connection::Moved& moved);

  /// Once per tick: watches the nodes' connections.
  void tick(std::uint32_t passed_ticks);
  /// Once per tick, before: closes connections that keep what others need. `links` are this node's
  /// own connections, which read slowly as well.
  void cut_off_slow_readers(std::span<const std::unique_ptr<replication::PeerLink>> links);
  /// Once per tick: closes those of clients that vanished with an answer under way. (The kernel
  /// ends the others.)
  void close_lost();
  /// Tries the frames again that found no room: of nodes first, for their heartbeats are behind
  /// them. Then of clients: they begin in turn, or the lowest slots would take all the room.
  void resume_peers() { resume(/*peers=*/true); }
  void resume_clients();
  /// Sends what gathered.
  void flush();
  /// Closes connections whose time or patience is over, and forgets those that ended.
  void sweep();

  [[nodiscard]] std::span<const std::unique_ptr<Inbound>> all() const { return inbounds_; }
  /// All but idle clients.
  [[nodiscard]] std::span<Inbound* const> active() const { return active_; }
  /// See replication::PeerSessions.
  [[nodiscard]] replication::PeerSession* session_of(NodeId peer, GroupId group);
  /// Closes the connections that this node dialled.
  void close_those_of(NodeId peer);
  /// nullptr: its connection ends.
  [[nodiscard]] serving::ClientSession* find_client(const serving::ClientRef& ref);
  [[nodiscard]] std::size_t client_count() const;
  /// True if `one` was accepted later than `other`.
  [[nodiscard]] bool came_later(const net::Connection& one, const net::Connection& other) {
    return inbound_of(one).ref.generation > inbound_of(other).ref.generation;
  }
  /// No node's requests are taken any more.
  [[nodiscard]] bool stopping() const { return stopping_; }
  /// Accepting failed, for want of descriptors or memory.
  [[nodiscard]] bool lacks_descriptors() const { return lacks_descriptors_; }
  /// Everything was sent.
  [[nodiscard]] bool all_sent() const;

  /// Hellos::repeat_welcome().
  void repeat_welcome(Inbound& client);
  /// A client takes a second of silence for a dead node, connects anew and repeats its requests.
  static constexpr std::uint64_t kQuietNsMax = 250'000'000;
  /// Sends a frame to a client whose request waits, unless it got one within kQuietNsMax. The send
  /// also ends a connection whose client has left. True: it was sent.
  bool show_life(Inbound& client);
  void show_life(const serving::ClientRef& client);
  /// The same for all clients whose requests wait for room.
  void show_life_to_stalled();
  /// Heartbeats wait behind a request that finds no room, which is no silence of their session.
  void hear_stalled_holders();
  /// Closes a connection and says why, if the other side knows such a frame.
  void finish(Inbound& inbound, Errc code, const char* why);
  /// Accepts nobody any more.
  void stop();
  /// Tells the clients that their unanswered appends are in no log, and takes no more of them.
  /// Precondition: each append that was taken has its answer, and all_sent().
  void dismiss_clients();
  /// Closes all. Run the Io, and sweep(), until gone().
  void close_all();
  [[nodiscard]] bool gone() const {
    const auto accepts = [](const auto& listener) { return listener->accepted.pending(); };
    return std::ranges::none_of(listeners_, accepts) && count_ == 0;
  }

 private:
  using Taken = net::Connection::Taken;

  /// One for each address that the node listens on.
  struct Listener {
    Listener(Connections* connections, io::Handle handle) : owner(connections), socket(handle) {}
    void on_accepted(std::int32_t result) { owner->on_accepted(*this, result); }
    Connections* owner;
    io::Handle socket;
    io::Completion accepted{io::Completion::bind<&Listener::on_accepted>(this)};
  };

  void accept();
  void on_accepted(Listener& listener, std::int32_t result);
  [[nodiscard]] bool has_slot(std::size_t newcomers) const;
  [[nodiscard]] bool make_way();
  [[nodiscard]] std::uint64_t hello_ns_max(const Inbound& newcomer) const;
  Inbound& add(io::Handle socket, const std::string& user = {});
  [[nodiscard]] Inbound& inbound_of(const net::Connection& connection);
  void activate(Inbound& inbound) {
    if (!std::exchange(inbound.active, true)) active_.push_back(&inbound);
  }
  void resume(bool peers);
  void close_if_due(Inbound& inbound, std::size_t queued_bytes_max);
  void watch(Inbound& peer, std::uint32_t passed_ticks);
  void cut_off_slowest_of_windows();
  void finish_slow_reader(Inbound& reader);

  Taken on_frame(net::Connection& connection, const FrameView& frame) override;
  void on_no_frame(net::Connection& connection, Errc code) override;
  void on_sent(net::Connection& connection) override;
  void on_closing(net::Connection& connection) override;

  io::Io& io_;
  const ShardOptions& options_;
  storage::GroupCommit& commit_;
  replication::PeerRequests& peer_requests_;
  serving::ClientRequests& client_requests_;
  Hellos& hellos_;
  Gate* const gate_;
  Reporter& reporter_;
  Events& events_;

  std::vector<std::unique_ptr<Inbound>> inbounds_;  // by slot; empty slots are free
  std::vector<Inbound*> active_;
  Rota lost_rota_{5'000'000'000};  // a question to the kernel for each silent connection
  std::uint64_t next_generation_ = 1;
  std::uint64_t burst_generation_ = 0;   // of the last connection that came in a burst
  std::uint64_t slow_tls_until_ns_ = 0;  // connections with TLS count as a burst until then
  std::size_t count_ = 0;
  std::size_t resume_from_ = 0;  // the place in active_ whose turn is first
  std::vector<std::unique_ptr<Listener>> listeners_;
  bool accept_due_ = false;         // accepting failed; again with the next tick
  bool lacks_descriptors_ = false;  // or memory, and that is why
  bool stopping_ = false;
};

}  // namespace sluice::shard
