#include "engine/client/router.h"

#include <algorithm>
#include <utility>

#include "engine/client/constants.h"
#include "engine/codec/codec.h"
#include "wire/checksum.h"
#include "wire/cluster_identity.h"
#include "wire/feature_set.h"

namespace sluice::client {
namespace {

/// A dial that takes longer than this is not waited for while others may answer.
constexpr std::uint64_t kPatienceNs = 150'000'000;
constexpr std::uint32_t kShardsMax = 1024;
constexpr flatbuffers::uoffset_t kMembersMax = 64;
/// After this many answers without the right leader, the client asks the next node in the list.
constexpr std::uint32_t kDenialsMax = 3;
constexpr std::string_view kBelowFloor =
    "this node is not on the features of 0.5.0: upgrade to 0.5.0 and run 'sluice upgrade'";

}  // namespace

Router::Router(const Options& options, std::vector<io::Endpoint> endpoints, ClientIo& io,
               Connection::Owner& owner, std::shared_ptr<Login> login)
    : cluster_name_(options.cluster_name),
      from_operator_(options.from_operator),
      decompresses_(codec::problem().empty()),
      compression_(options.compression),
      uncompressed_groups_(options.uncompressed_groups),
      io_(io),
      owner_(owner),
      login_(std::move(login)),
      listed_count_(endpoints.size()),
      cluster_(cluster_name_.empty() ? ClusterId() : cluster_id_of(cluster_name_)),
      pinned_(!cluster_name_.empty()),
      is_identity_given_(options.cluster_identity != 0),
      identity_(options.cluster_identity),
      batch_bytes_max_(options.batch_bytes_max) {
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    addresses_.emplace_back();
    addresses_.back().text = options.nodes[i];
    addresses_.back().endpoint = endpoints[i];
  }
}

GroupRoute& Router::group(GroupId id) {
  const auto [at, is_new] = groups_.try_emplace(id);
  if (is_new) {
    at->second.group = id;
    at->second.guess = id.value() % addresses_.size();
    if (std::ranges::count(uncompressed_groups_, id) == 0) at->second.compression = compression_;
  }
  return at->second;
}

// --- connections ---------------------------------------------------------------------------------

Connection& Router::connection(std::size_t address, ShardId shard) {
  auto& connections = addresses_[address].connections;
  if (connections.size() <= shard.value()) connections.resize(shard.value() + 1);
  auto& slot = connections[shard.value()];
  if (!slot) {
    const Connection::Destination place{address, shard, connections_.size()};
    slot = std::make_unique<Connection>(io_, owner_, addresses_[address].text,
                                        addresses_[address].endpoint, place, login_.get());
    connections_.push_back(slot.get());
  }
  return *slot;
}

/// The connection for a group's requests; that to shard 0, which will tell, while the number of
/// shards is not known.
Connection& Router::connection_for(std::size_t address, GroupId group) {
  const std::uint32_t shards = std::max(addresses_[address].shards, 1u);
  return connection(address, ShardId(group.value() % shards));
}

void Router::check_time(std::uint64_t now_ns) {
  for (Connection* connection : connections_) connection->check_time(now_ns);
}

void Router::stop() {
  for (Connection* connection : connections_) connection->stop();
}

bool Router::idle() const {
  return std::ranges::all_of(connections_, [](const Connection* c) { return c->idle(); });
}

// --- who is who ----------------------------------------------------------------------------------

bool Router::all_asked() {
  if (open_) return true;
  if (began_ns_ == 0) {
    began_ns_ = std::max<std::uint64_t>(io_.now_ns(), 1);
    for (std::size_t i = 0; i < addresses_.size(); ++i) connection(i, ShardId(0)).want();
  }
  open_ = std::ranges::all_of(addresses_, &Address::asked) || io_.now_ns() >= began_ns_ + kAskNs;
  return open_;
}

std::size_t Router::address_of(NodeId node) {
  const auto learned = learned_.find(node);
  const bool is_learned = learned != learned_.end();
  for (std::size_t i = 0; i < addresses_.size(); ++i) {
    const Address& address = addresses_[i];
    const bool answers = address.answered == node && address.failed_ns == 0;
    const bool moved = !answers && is_learned && learned->second != address.text;
    if (address.node == node && !moved) return i;
  }
  bool all_answered = true;
  for (std::size_t i = 0; i < addresses_.size(); ++i) {
    if (addresses_[i].node != kNoNode) continue;
    connection(i, ShardId(0)).want();
    all_answered &= addresses_[i].failed_ns != 0;
  }
  // It joined or moved after the list was written. The list has its chance first: a node can have
  // two addresses.
  if (!is_learned || !all_answered) return addresses_.size();
  const auto listed = std::ranges::find(addresses_, learned->second, &Address::text);
  if (listed != addresses_.end()) {
    listed->node = node;
    return static_cast<std::size_t>(listed - addresses_.begin());
  }
  addresses_.emplace_back();
  addresses_.back().text = learned->second;
  addresses_.back().node = node;
  addresses_.back().asked = true;
  return addresses_.size() - 1;
}

bool Router::is_removed(const Address& address) const {
  return address.node != kNoNode && !learned_.empty() && !learned_.contains(address.node);
}

/// Without an identity, the newer members may be those of an earlier cluster with this name. And a
/// sole member may have left a working majority by mistake, with `sluice recover`.
bool Router::is_outdated(const Address& address) const {
  return address.members_revision < learned_revision_ && identity_ != 0 && learned_.size() > 1 &&
         is_removed(address);
}

void Router::forget_outdated_leaders() {
  for (const Address& address : addresses_) {
    if (!is_outdated(address)) continue;
    for (auto& [id, group] : groups_) {
      if (group.leader == address.node) group.leader = kNoNode;
    }
  }
}

/// None of the nodes in the list is a running member: others may have taken their places.
void Router::add_learned() {
  const auto is_gone = [this](const Address& a) { return a.failed_ns != 0 || is_removed(a); };
  if (learned_.empty() || !std::ranges::all_of(addresses_, is_gone)) return;
  for (const auto& [node, address] : std::map(learned_)) (void)address_of(node);
}

bool Router::all_known() const {
  return std::ranges::all_of(addresses_, [](const Address& a) { return a.node != kNoNode; });
}

std::uint32_t Router::shards_of(std::size_t address) const { return addresses_[address].shards; }

NodeId Router::node_at(std::size_t address) const { return addresses_[address].node; }

const std::string& Router::text_of(std::size_t address) const { return addresses_[address].text; }

bool Router::failed_since(std::size_t address, std::uint64_t since_ns) const {
  const Address& a = addresses_[address];
  return a.failed_ns != 0 && a.failed_ns >= since_ns;
}

Errc Router::failed_code(std::size_t address) const { return addresses_[address].failed_code; }

void Router::write_hello(Connection& connection, SendBuffer& out) {
  auto& envelope = out.envelope();
  const auto name = envelope.CreateString(cluster_name_);
  wire::HelloBuilder hello(envelope);
  hello.add_role(wire::Role::Client);
  hello.add_cluster_name(name);
  hello.add_cluster(cluster_name_.empty() ? 0 : cluster_.value());
  hello.add_shard(connection.place().shard.value());
  hello.add_version(kVersion);
  hello.add_from_operator(from_operator_);
  hello.add_knows_forbidden(true);
  hello.add_features(decompresses_ ? kFeatures : kFeatures & ~kCompression);
  hello.add_cluster_identity(accepts_restored_ ? 0 : identity_);
  hello.add_knows_identity(true);
  envelope.Finish(hello.Finish());
  connection.names_cluster = !cluster_name_.empty();
}

bool Router::is_ours(const wire::HelloReply& reply) const {
  return !pinned_ || reply.cluster() == cluster_.value();
}

/// Before the first request went out, one foreign node means that the list is wrong. Later it means
/// that something else answers at this address now: only this connection is refused, and the next
/// dial judges anew (S65).
Errc Router::refuse_cluster(const wire::HelloReply& reply) {
  const bool is_decided = is_identity_given_ && is_ours(reply);
  if (!is_decided && !all_asked()) fault_ = Errc::kWrongCluster;
  return Errc::kWrongCluster;
}

Errc Router::on_hello(Connection& connection, const wire::HelloReply& reply) {
  Address& address = addresses_[connection.place().address];
  const auto code = static_cast<Errc>(reply.code());
  if (code != Errc::kOk) note_refusal(connection, flatbuffers::GetStringView(reply.message()));
  if (code == Errc::kWrongCluster) return refuse_cluster(reply);
  if (code != Errc::kOk) return code;
  const bool makes_sense = reply.node_id() != 0 && reply.shards() > 0 &&
                           reply.shards() <= kShardsMax &&
                           reply.shard() == connection.place().shard.value() &&
                           reply.batch_bytes_max() >= kBatchBytesLeast;
  if (!makes_sense) return Errc::kUnreachable;
  if (!is_ours(reply) || !learn_identity(connection, reply)) return refuse_cluster(reply);
  learn_cluster(reply);
  batch_bytes_max_ = std::min(batch_bytes_max_, reply.batch_bytes_max() & ~7u);
  address.node = address.answered = NodeId(reply.node_id());
  address.endpoint = connection.endpoint();  // the other shards need no lookup
  address.shards = reply.shards();
  address.asked = true;
  address.failed_ns = 0;
  on_news(connection, reply);
  if (!connection.names_cluster && !cluster_name_.empty()) connection.dial_again();
  return Errc::kOk;
}

void Router::learn_cluster(const wire::HelloReply& reply) {
  pinned_ = true;
  cluster_ = ClusterId(reply.cluster());
  if (!cluster_name_.empty() || reply.cluster_name() == nullptr) return;
  std::string name = reply.cluster_name()->str();
  if (cluster_id_of(name) == cluster_) cluster_name_ = std::move(name);
}

bool Router::learn_identity(Connection& connection, const wire::HelloReply& reply) {
  const std::uint64_t identity = reply.cluster_identity();
  if (identities_differ(identity, identity_)) {
    const auto is_of_old = [this](const Connection* other) {
      return other->ready() && other->cluster_identity == identity_;
    };
    if (!accepts_restored_ || !reply.restored() || std::ranges::any_of(connections_, is_of_old) ||
        std::ranges::count(former_identities_, identity) != 0) {
      note_refusal(connection, "it belongs to another cluster with this name: its identity is " +
                                   cluster_identity_text(identity) + ", not " +
                                   cluster_identity_text(identity_));
      return false;
    }
    former_identities_.push_back(identity_);
    learned_revision_ = 0;
  }
  connection.cluster_identity = identity;
  if (identity != 0) identity_ = identity;
  return true;
}

void Router::on_news(Connection& connection, const wire::HelloReply& reply) {
  connection.has_floor = has_all(reply.active_features(), kFloor);
  connection.features = reply.features();
  if (connection.has_floor && last_refusal_.ends_with(kBelowFloor)) last_refusal_.clear();
  addresses_[connection.place().address].members_revision = reply.members_revision();
  const std::uint64_t known = learned_revision_;
  learn_members(reply);
  if (learned_revision_ > known || is_outdated(connection)) forget_outdated_leaders();
}

void Router::learn_members(const wire::HelloReply& reply) {
  const auto* nodes = reply.member_nodes();
  const auto* texts = reply.member_addresses();
  if (nodes == nullptr || texts == nullptr || nodes->size() != texts->size()) return;
  if (reply.members_revision() < learned_revision_) return;  // that node has not heard the news
  learned_revision_ = reply.members_revision();
  learned_.clear();
  for (flatbuffers::uoffset_t i = 0; i < std::min(nodes->size(), kMembersMax); ++i) {
    learned_[NodeId(nodes->Get(i))] = texts->Get(i)->str();
  }
}

void Router::note_refusal(const Connection& connection, std::string_view message) {
  if (message.empty()) return;
  constexpr std::size_t kTextMax = 500;
  last_refusal_ =
      text_of(connection.place().address) + ": " + std::string(message.substr(0, kTextMax));
  // One line for people, whatever the node sent.
  std::ranges::replace_if(last_refusal_, [](unsigned char c) { return c < ' '; }, ' ');
}

void Router::on_lost(Connection& connection, Errc why) {
  Address& address = addresses_[connection.place().address];
  address.asked = true;
  note_refusal(connection, connection.problem());
  const bool is_gone = why == Errc::kConnectionLost || why == Errc::kShuttingDown;
  address.failed_code = is_gone ? Errc::kUnreachable : why;
  address.failed_ns = io_.now_ns();
  address.dial_timed_out = connection.dial_timed_out();
}

// --- routes --------------------------------------------------------------------------------------

bool Router::is_late(const Connection& connection) const {
  return io_.now_ns() >= connection.dialled_ns() + kPatienceNs;
}

bool Router::is_usable(const Connection& connection) const {
  return connection.ready() && !connection.silent(io_.now_ns());
}

/// The first address from `start` on whose connection is usable, or on its way and not late. Where
/// a foreign node answered last, the dial is waited for only if all addresses are like that.
Route Router::pick(std::size_t start, GroupId group, std::size_t* picked) {
  add_learned();
  bool all_refused = true;  // by the cluster's name, and no dial may change that soon
  std::size_t forbidding = 0;
  bool may_change = false;  // a dial may yet be accepted
  for (std::size_t k = 0; k < addresses_.size(); ++k) {
    const std::size_t at = (start + k) % addresses_.size();
    Connection& candidate = connection_for(at, group);
    candidate.want();
    all_refused &= candidate.foreign() && !candidate.coming();
    may_change |= candidate.coming() || candidate.ready();
    if (candidate.forbidden()) ++forbidding;
    if (candidate.foreign() || is_outdated(addresses_[at])) continue;
    const bool usable = is_usable(candidate);
    if (!usable && (!candidate.coming() || is_late(candidate))) continue;
    *picked = at;
    if (usable) return {Route::Kind::kGo, &candidate, Errc::kOk};
    return {};
  }
  // One node alone may have a wrong certificate, or old users, while the others restart.
  if (2 * forbidding > addresses_.size() && !may_change) {
    return {Route::Kind::kNever, nullptr, Errc::kForbidden};
  }
  if (all_refused) return {Route::Kind::kNever, nullptr, Errc::kWrongCluster};
  return {};
}

/// The request is not refused at once: a new cluster of 0.5.0 activates its features a moment after
/// its founding, and this node may only lag.
bool Router::admits(Connection& connection, GroupRoute* group) {
  if (connection.has_floor) [[likely]]
    return true;
  note_refusal(connection, kBelowFloor);
  connection.doubt_hello(io_.now_ns());
  if (group != nullptr) on_not_leader(*group, connection, kNoNode);
  return false;
}

Route Router::to_leader(GroupRoute& group) {
  if (fault_ != Errc::kOk) return {Route::Kind::kNever, nullptr, fault_};
  if (!all_asked()) return {};
  if (group.leader != kNoNode) {
    const std::size_t at = address_of(group.leader);
    if (at < addresses_.size()) {
      Connection& leader = connection_for(at, group.group);
      leader.want();
      if (is_usable(leader)) return {Route::Kind::kGo, &leader, Errc::kOk};
      if (leader.coming() && !is_late(leader)) return {};
    }
    // It cannot be reached, or is not in the list: the others will know when it was replaced. Not
    // all at the same time, so another one is asked than the one who named it.
    group.leader = kNoNode;
    group.guess = (group.guess + 1) % addresses_.size();
  }
  return pick(group.guess, group.group, &group.guess);
}

Route Router::to_any(GroupRoute& group, std::uint32_t attempt) {
  if (attempt == 0) return to_leader(group);
  if (fault_ != Errc::kOk) return {Route::Kind::kNever, nullptr, fault_};
  if (!all_asked()) return {};
  std::size_t picked = 0;
  return pick((group.guess + attempt) % addresses_.size(), group.group, &picked);
}

/// A route that waits for a dial names the connection too.
Route Router::to_node(NodeId node, GroupId group) {
  if (fault_ != Errc::kOk) return {Route::Kind::kNever, nullptr, fault_};
  if (!all_asked()) return {};
  const std::size_t at = address_of(node);
  if (at == addresses_.size()) {
    if (all_known()) return {Route::Kind::kNever, nullptr, Errc::kUnreachable};
    return {};
  }
  Connection& target = connection_for(at, group);
  target.want();
  if (target.foreign() && !target.coming()) {
    return {Route::Kind::kNever, nullptr,
            target.forbidden() ? Errc::kForbidden : Errc::kWrongCluster};
  }
  return {target.ready() ? Route::Kind::kGo : Route::Kind::kWait, &target, Errc::kOk};
}

bool Router::reaches_listed(NodeId node, GroupId group) {
  for (std::size_t i = 0; i < listed_count_; ++i) {
    if (addresses_[i].node != node && addresses_[i].node != kNoNode) continue;
    Connection& target = connection_for(i, group);
    target.want();
    if (target.ready() && addresses_[i].answered == node) return true;
  }
  return false;
}

Route Router::to_shard(std::size_t address, ShardId shard) {
  if (fault_ != Errc::kOk) return {Route::Kind::kNever, nullptr, fault_};
  if (!all_asked()) return {};
  Connection& target = connection(address, shard);
  target.want();
  if (!target.ready()) return {};
  return {Route::Kind::kGo, &target, Errc::kOk};
}

bool Router::on_not_leader(GroupRoute& group, const Connection& connection, NodeId hint) {
  const std::size_t at = connection.place().address;
  const NodeId self = addresses_[at].node;
  if (is_outdated(connection) && !learned_.contains(hint)) hint = kNoNode;
  group.named = hint == self ? kNoNode : hint;
  const bool others_news = group.leader != kNoNode && group.leader != self;
  if (others_news) return true;  // somebody else was named meanwhile
  // Nodes that are cut off from the others may name each other for ever.
  if (++group.denials == kDenialsMax) {
    group.denials = 0;
    group.leader = kNoNode;
    group.guess = (group.guess + 1) % addresses_.size();
    return false;
  }
  group.leader = group.named;
  if (group.leader == kNoNode && group.guess == at) group.guess = (at + 1) % addresses_.size();
  return group.leader != kNoNode;
}

void Router::on_leader(GroupRoute& group, const Connection& connection) {
  if (is_outdated(connection)) return;
  group.leader = addresses_[connection.place().address].node;
  group.denials = 0;
}

}  // namespace sluice::client
