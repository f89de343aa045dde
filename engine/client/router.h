// Chooses the connection for a request. It knows the node and the cluster at each address, the
// leader of each group, and the connection to each shard.
//
// Before the first request, it asks each address for its node and cluster, for at most kAskNs. So
// it refuses a list with nodes of two clusters before an entry enters the wrong one (S55). If the
// user named no cluster, the first answer does, for as long as the client lives. Nodes take changes
// only from clients that name the cluster, so the client then greets again with this name.
// Likewise the first identity counts: a cluster that is founded anew under the name is another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/client_io.h"
#include "engine/client/connection.h"
#include "engine/io/io.h"

namespace sluice::client {

/// The state of one group, for all its producers and readers. It lives as long as the client.
struct GroupRoute {
  GroupId group;
  NodeId leader;              // kNoNode: not known, or not reached
  NodeId named;               // the leader, according to the last node that is not the leader
  NodeId full;                // the last node that was named because its disk is full
  std::size_t guess = 0;      // the address to try while no leader is known
  std::uint32_t denials = 0;  // answers in a row that named no leader, or a wrong one
  Codec compression{};        // of its batches
  Sender sender{};            // see Client::act_as()
  Index read_commit;          // the highest that a read without `node` has shown
};

struct Route {
  enum class Kind : std::uint8_t {
    kGo,     // over `connection`, which is ready
    kWait,   // ask again when a connection changes its state, or a tick later
    kNever,  // `code` says why
  };
  Kind kind = Kind::kWait;
  Connection* connection = nullptr;
  Errc code = Errc::kOk;
};

class Router {
 public:
  static constexpr std::uint64_t kAskNs = 300'000'000;

  /// `endpoints` are those of `options.nodes`, in order.
  Router(const Options& options, std::vector<io::Endpoint> endpoints, ClientIo& io,
         Connection::Owner& owner, std::shared_ptr<Login> login = nullptr);

  [[nodiscard]] bool uses_tls() const { return login_ != nullptr; }

  [[nodiscard]] GroupRoute& group(GroupId id);

  /// To the leader of a group, or to whom may know it.
  [[nodiscard]] Route to_leader(GroupRoute& group);
  /// To any node: the leader on the first attempt (0), another one on each further attempt.
  [[nodiscard]] Route to_any(GroupRoute& group, std::uint32_t attempt);
  /// To the shard of `group` on the node `node`, and nowhere else.
  [[nodiscard]] Route to_node(NodeId node, GroupId group);
  /// True if the node is in the program's own list, and the connection for `group` is ready. Dials
  /// no other address.
  [[nodiscard]] bool reaches_listed(NodeId node, GroupId group);
  /// To one shard of the node at an address. `shards` says how many it has, 0: not known yet.
  [[nodiscard]] Route to_shard(std::size_t address, ShardId shard);

  /// The address of a node, also of one that the list does not have; address_count() while it may
  /// still turn out (and asks), or if all_known() never.
  [[nodiscard]] std::size_t address_of(NodeId node);
  [[nodiscard]] bool all_known() const;
  [[nodiscard]] std::size_t address_count() const { return addresses_.size(); }
  [[nodiscard]] std::uint32_t shards_of(std::size_t address) const;
  [[nodiscard]] NodeId node_at(std::size_t address) const;
  [[nodiscard]] const std::string& text_of(std::size_t address) const;
  /// The last dial of this address failed, at or after `since_ns`.
  [[nodiscard]] bool failed_since(std::size_t address, std::uint64_t since_ns) const;
  /// Why: kUnreachable, or what the node said (kBadVersion: it speaks another version).
  [[nodiscard]] Errc failed_code(std::size_t address) const;
  /// That dial was not refused, but got no answer in time.
  [[nodiscard]] bool dial_timed_out(std::size_t address) const {
    return addresses_[address].dial_timed_out;
  }

  /// Of the newest members that any node has named.
  [[nodiscard]] std::uint64_t members_revision() const { return learned_revision_; }
  [[nodiscard]] const std::map<NodeId, std::string>& members() const { return learned_; }
  /// These members do not include the node at the other end.
  [[nodiscard]] bool is_removed(const Connection& connection) const {
    return is_removed(addresses_[connection.place().address]);
  }
  /// The node is removed, and does not know these members. It may be one of several that were
  /// declared lost, and lead among them. So it gets requests only if another node names it.
  [[nodiscard]] bool is_outdated(const Connection& connection) const {
    return is_outdated(addresses_[connection.place().address]);
  }

  /// kWrongCluster: the list names nodes of different clusters. Nothing may be sent.
  [[nodiscard]] Errc fault() const { return fault_; }
  /// False: the node lacks the floor (wire/feature_set.h), so the request must wait, and ask for a
  /// route again. `group` then gets another node; it is null if the caller has named this one.
  [[nodiscard]] bool admits(Connection& connection, GroupRoute* group);
  /// Empty until it is known.
  [[nodiscard]] const std::string& cluster_name() const { return cluster_name_; }
  /// Whose batches these are. Known once a connection is ready.
  [[nodiscard]] ClusterId cluster() const { return cluster_; }
  /// The largest batch that all nodes heard of take.
  [[nodiscard]] std::uint32_t batch_bytes_max() const { return batch_bytes_max_; }
  /// For Client::why_invalid(). `why` is a literal.
  void note_invalid(const char* why) { why_invalid_ = why; }
  [[nodiscard]] const char* why_invalid() const { return why_invalid_; }

  void write_hello(Connection& connection, SendBuffer& out);
  [[nodiscard]] Errc on_hello(Connection& connection, const wire::HelloReply& reply);
  /// False: the node belongs to another cluster with this name.
  [[nodiscard]] bool learn_identity(Connection& connection, const wire::HelloReply& reply);
  /// See Client::accept_restored_cluster().
  void accept_restored_cluster() { accepts_restored_ = true; }
  /// A node tells the members and the features in its first reply, and again when they change.
  void on_news(Connection& connection, const wire::HelloReply& reply);
  void on_lost(Connection& connection, Errc why);
  /// The node at the other end said why it closes or refuses this connection.
  void note_refusal(const Connection& connection, std::string_view message);
  [[nodiscard]] const std::string& last_refusal() const { return last_refusal_; }
  /// The node at the other end of `connection` does not lead the group. True: it named somebody
  /// else, who can be asked at once.
  bool on_not_leader(GroupRoute& group, const Connection& connection, NodeId hint);
  /// The node at the other end of `connection` leads the group.
  void on_leader(GroupRoute& group, const Connection& connection);

  void check_time(std::uint64_t now_ns);
  void stop();
  /// All connections are down.
  [[nodiscard]] bool idle() const;

 private:
  struct Address {
    std::string text;
    io::Endpoint endpoint;
    NodeId node;                         // who is looked for here; kNoNode: not known yet
    NodeId answered;                     // who said hello last
    std::uint32_t shards = 0;            // 0: not known yet
    std::uint64_t members_revision = 0;  // that it has named last
    bool asked = false;                  // has answered or failed once
    std::uint64_t failed_ns = 0;
    Errc failed_code = Errc::kOk;
    bool dial_timed_out = false;
    std::vector<std::unique_ptr<Connection>> connections;  // by shard, made on demand
  };

  [[nodiscard]] bool all_asked();
  [[nodiscard]] bool is_removed(const Address& address) const;
  [[nodiscard]] bool is_outdated(const Address& address) const;
  void add_learned();
  void forget_outdated_leaders();
  [[nodiscard]] Connection& connection(std::size_t address, ShardId shard);
  [[nodiscard]] Connection& connection_for(std::size_t address, GroupId group);
  [[nodiscard]] bool is_late(const Connection& connection) const;
  [[nodiscard]] bool is_usable(const Connection& connection) const;
  [[nodiscard]] Route pick(std::size_t start, GroupId group, std::size_t* picked);
  [[nodiscard]] bool is_ours(const wire::HelloReply& reply) const;
  Errc refuse_cluster(const wire::HelloReply& reply);
  void learn_cluster(const wire::HelloReply& reply);
  void learn_members(const wire::HelloReply& reply);

  std::string cluster_name_;
  const bool from_operator_;
  const bool decompresses_;  // otherwise the nodes do it
  const Codec compression_;
  const std::vector<GroupId> uncompressed_groups_;
  ClientIo& io_;
  Connection::Owner& owner_;
  std::shared_ptr<Login> login_;
  const std::size_t listed_count_;  // the first addresses are the program's
  std::vector<Address> addresses_;
  std::vector<Connection*> connections_;  // all of them, by number
  std::unordered_map<GroupId, GroupRoute> groups_;
  std::uint64_t learned_revision_ = 0;
  std::map<NodeId, std::string> learned_;  // the members, and where they listen, by their own word
  ClusterId cluster_;
  bool pinned_ = false;  // cluster_ is known
  const bool is_identity_given_;
  std::uint64_t identity_;  // of the cluster; 0: not known yet
  std::vector<std::uint64_t> former_identities_;
  bool accepts_restored_ = false;
  Errc fault_ = Errc::kOk;
  std::string last_refusal_;
  bool open_ = false;  // requests may go out
  std::uint64_t began_ns_ = 0;
  std::uint32_t batch_bytes_max_;
  const char* why_invalid_ = "";
};

}  // namespace sluice::client
