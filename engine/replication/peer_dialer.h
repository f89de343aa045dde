// Dials one peer until it has a connection that is up: connects, says hello, and judges the reply.
//
//   back-off over -> look up -> connect -> hello -> reply accepted -> on_dialled(connection)
//        ^                        |
//        +------ any failure -----+          back_off(): the connection was lost later
//
// Invariants:
// 1. One attempt at a time. All of it together takes kHandshakeNsMax and a tick at most. A name is
//    looked up each time: it may stand for another address now (S64). Each TLS handshake that ran
//    out of time doubles the time of the next, up to kTlsHandshakeNsMax. Otherwise handshakes that
//    wait for each other's processor time would all be given up and begun again.
// 2. A connection is handed over only if the right node of the right cluster accepted the hello,
//    and its data directory is the one that PeerDirectories durably remembers (S56).
// 3. Each failure doubles the wait before the next dial, from kBackoffNsMin to kBackoffNsMax. The
//    second half of a wait is random, so that nodes that failed together do not dial together.
// 4. A node with certificates dials with TLS. Only while the cluster is open does a plain dial
//    follow a failed handshake: the peer may have no certificate yet.
// 5. An unlisted address counts only if the listed ones have failed since the peer first answered
//    there, and if the peer says that it is current (shard/ADMISSION.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/group/batch_limit.h"
#include "engine/io/io.h"
#include "engine/net/connection.h"
#include "engine/replication/lane.h"
#include "engine/replication/peer_directories.h"
#include "wire/messages_generated.h"
#include "wire/retention.h"

namespace sluice::access {
class NodeAccess;
}

namespace sluice::replication {

/// What a node says in a hello about its cluster, and about the other node. See wire::Hello and
/// wire::HelloReply.
struct Testimony {
  std::uint64_t cluster_identity = 0;
  std::uint64_t founded_ms = 0;
  bool has_majority = false;
  std::optional<wire::Incarnation> witnessed{};
  std::string address{};
  bool is_current = false;
};

/// Gives and hears the testimonies of a shard (shard::Admission).
class Admitter {
 public:
  virtual ~Admitter() = default;
  [[nodiscard]] virtual Testimony testimony_for(NodeId peer) const = 0;
  /// The peer has accepted a hello. No message has passed on that connection yet. It also gets
  /// the pages that came before the reply.
  virtual void hear(NodeId peer, const wire::HelloReply& reply) = 0;
};

/// What this node says of itself in every Hello.
struct Introduction {
  std::string cluster_name;
  NodeId node;
  DirectoryId directory = {};
  ShardId shard = {};
  std::uint32_t shards = 0;
  std::uint32_t groups = 0;
  std::vector<NodeId> founders = {};           // of the cluster
  const access::NodeAccess* access = nullptr;  // its certificates; nullptr: it has none
  Admitter* admitter = nullptr;                // nullptr: it testifies nothing
};

/// What two shards tell each other of the beginning of their cluster (wire::Founding).
struct FoundingWord {
  std::uint64_t directories = 0;
  bool takes_part = false;
};

class PeerDialer : private net::Connection::Owner {
 public:
  static constexpr std::uint64_t kBackoffNsMin = 20'000'000;
  static constexpr std::uint64_t kBackoffNsMax = 500'000'000;
  static constexpr std::uint64_t kHandshakeNsMax = 2'000'000'000;
  static constexpr std::uint64_t kTlsHandshakeNsMax = 16'000'000'000;

  class Events {
   public:
    virtual ~Events() = default;
    /// The peer accepted the hello. The receiver keeps the connection, and takes over its events
    /// (Connection::hand_to) before it returns.
    virtual void on_dialled(std::unique_ptr<net::Connection> connection) = 0;
    /// The peer belongs elsewhere, or thinks that this node does. For people; dialling goes on.
    virtual void on_refused(const std::string& why) = 0;
    /// The peer's machine answers, and no process listens at its address. Only the first few dials
    /// after a connection report it.
    virtual void on_nobody_listens() {}
    /// This node was removed, and the peer names groups that do not need it any more
    /// (wire::HelloReply.released).
    virtual void on_released(std::span<const std::uint8_t> groups) = 0;
    /// The peer has gone on without this node, after `sluice recover --lost`.
    virtual void on_declared_lost() {}
  };

  struct Options {
    NodeId peer;
    Lane lane{};
    std::vector<std::string> addresses;  // "host:port"; tried in turn
    Introduction self;
    std::uint32_t batch_bytes_max = 0;
    std::function<FoundingWord()> founding = {};  // of this shard, for each hello
    /// Hears the limits of the members. nullptr: a peer with a smaller limit is refused.
    group::BatchLimit* limit = nullptr;
  };

  PeerDialer(io::Io& io, Options options, PeerDirectories& directories, Events& events);

  /// For the next dial, which begins at once if an address is new. `unlisted` are further ones at
  /// which the peer is only said to be.
  void set_addresses(std::vector<std::string> listed, const std::vector<std::string>& unlisted);
  /// Of the last dial.
  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] bool is_unlisted() const { return is_unlisted_; }

  /// Dials if it is time, and gives up what takes too long. Once per tick while no connection is
  /// up.
  void tick();

  /// The next dial waits. The dialer calls it for its own failures; its user, when a connection
  /// that was handed over is lost.
  void back_off();

  /// The connection whose hello is under way, or nullptr. It may be stalled: the peer's directory
  /// is being written down, and the reply is looked at again by Connection::resume().
  [[nodiscard]] net::Connection* connection() { return connection_.get(); }

  /// What the peer said in its last reply.
  [[nodiscard]] FoundingWord heard() const { return heard_; }

  /// The peer's options, as of its last reply. No limits before the first one. Nothing: its program
  /// does not name them.
  [[nodiscard]] std::optional<Retention> retention() const { return retention_; }

  /// Config::groups_max of the peer, as of its last reply. 0: not known.
  [[nodiscard]] std::uint32_t groups_max() const { return groups_max_; }

  /// The smaller one of the two nodes' limits, as of the last reply.
  [[nodiscard]] std::uint32_t batch_bytes_max() const { return batch_bytes_max_; }

  /// The peer has said that it has this number of shards, and not that of the lane. Else 0.
  [[nodiscard]] std::uint32_t other_shards() const { return other_shards_; }

  /// Ends for good. Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const {
    return !found_.pending() && !connected_.pending() && (!connection_ || connection_->gone());
  }

 private:
  net::Connection::Taken on_frame(net::Connection& connection, const FrameView& frame) override;
  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection& connection) override;

  void dial();
  void on_found(std::int32_t result);
  void on_connected(std::int32_t result);
  void try_next_address();
  void say_hello();
  [[nodiscard]] std::optional<std::string> why_unusable(const wire::HelloReply& reply) const;
  void hear_limits(const wire::HelloReply& reply);
  net::Connection::Taken refuse(const std::string& why);

  io::Io& io_;
  Options options_;
  PeerDirectories& directories_;
  Events& events_;

  std::string address_;                             // that is dialled
  io::Endpoint endpoint_;                           // what it stands for
  std::map<std::string, io::Endpoint> known_;       // what each address stood for last
  std::size_t turn_ = 0;                            // of the addresses
  std::size_t listed_ = options_.addresses.size();  // the others are unlisted
  std::string fresh_;                               // a new address, for the next dial
  std::set<std::string> answered_at_;               // the peer, since the last connection
  bool is_unlisted_ = false;                        // `address_`
  io::Completion found_{io::Completion::bind<&PeerDialer::on_found>(this)};
  io::Completion connected_{io::Completion::bind<&PeerDialer::on_connected>(this)};
  std::unique_ptr<net::Connection> connection_;  // its hello is not answered yet
  FoundingWord heard_;
  std::vector<std::vector<std::byte>> pages_;  // the envelopes that came before the reply
  std::uint32_t other_shards_ = 0;
  std::uint32_t groups_max_ = 0;
  std::optional<Retention> retention_ = Retention{Retention::kAll, Retention::kAll};
  std::uint32_t batch_bytes_max_ = options_.batch_bytes_max;
  bool tls_failed_ = false;  // on the last dial
  bool stopping_ = false;
  std::uint64_t dialled_ns_ = 0;
  std::uint64_t next_dial_ns_ = 0;
  std::uint64_t backoff_ns_ = 0;
  std::uint64_t tls_handshake_ns_ = kHandshakeNsMax;
};

}  // namespace sluice::replication
