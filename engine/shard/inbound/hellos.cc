#include "engine/shard/inbound/hellos.h"

#include <algorithm>
#include <utility>

#include "engine/io/quick_ack.h"
#include "engine/net/frames.h"
#include "engine/shard/inbound/gate.h"
#include "wire/checksum.h"
#include "wire/cluster_identity.h"

namespace sluice::shard {

using Taken = net::Connection::Taken;
using replication::PeerDirectories;

Taken Hellos::on_frame(Connections& all, Inbound& from, const FrameView& frame) {
  if (gate_ != nullptr) {
    // No answer of the login may be in flight when the connection moves to another shard.
    if (!from.connection->can_gather()) return Taken::kLater;
    if (frame.kind == FrameKind::kClientLogin) return gate_->on_login(all, from, frame);
    if (frame.kind != FrameKind::kHello) return Taken::kClose;  // a refusal would name the members
  }
  if (frame.kind != FrameKind::kHello) {
    return refuse(from, {Errc::kInvalidRequest, "the first frame must be a hello"});
  }
  const auto envelope = envelope_as<wire::Hello>(frame);
  if (!envelope || !frame.batches.empty()) return Taken::kClose;
  const wire::Hello& hello = **envelope;
  from.asked_shard = ShardId(hello.shard());
  if (gate_ != nullptr && !gate_->admits(all, from, hello)) return Taken::kYes;
  if (const auto taken = turn_away_other_cluster(from, hello)) return *taken;
  if (hello.role() == wire::Role::Peer && members_.lost().has(NodeId(hello.node_id()))) {
    return refuse(from, {.code = Errc::kInvalidRequest,
                         .why = "node " + std::to_string(hello.node_id()) +
                                " was declared lost by 'sluice recover --lost': stop it, and join "
                                "with an empty directory",
                         .is_lost = true});
  }
  const bool is_trusted = !from.guest || from.guest->rights().on_all(Grant::kAdmin);
  // There is a link to every member of a group (Members::nodes_needed()).
  const bool takes_part = members_.links().find(NodeId(hello.node_id())) != nullptr;
  const HelloRules::Load load{.clients = all.client_count(),
                              .extra_links = members_.links().extra_count()};
  const HelloVerdict verdict = rules_.judge(hello, load, takes_part, is_trusted);
  has_turned_away_ =
      !rules_.has_slot(load) && (has_turned_away_ || verdict.code == Errc::kOverloaded);
  if (hello.role() == wire::Role::Peer && (verdict.code == Errc::kOk || verdict.is_news)) {
    options_.node->addresses.note_told(*members_.catalogue(), NodeId(hello.node_id()),
                                       flatbuffers::GetStringView(hello.address()));
  }
  if (verdict.code != Errc::kOk) {
    return refuse(from, verdict,
                  verdict.was_removed ? members_.settled_groups() : std::vector<std::uint8_t>{});
  }
  if (const ShardId to = HelloRules::shard_for(hello, options_.identity.shards);
      to != options_.shard) {
    auto moved = from.connection->release();
    if (from.guest) moved.user = from.guest->export_login();
    options_.hand_over(to, std::move(moved));
    return Taken::kMoved;
  }
  from.version = hello.version();
  from.cluster_identity = hello.cluster_identity();
  from.knows_identity = hello.knows_identity();
  if (hello.role() == wire::Role::Peer) return take_peer(all, from, hello);
  from.session.emplace<serving::ClientSession>(from.ref, *from.connection,
                                               HelloRules::names_cluster(hello), hello.version());
  from.from_operator = hello.from_operator();
  from.client()->decompresses = hello.version() >= 2 && has_all(hello.features(), kCompression);
  from.client()->features = hello.features();
  return welcome(from);
}

bool Hellos::has_slot(const Connections& all) const {
  const auto counts = [this](const auto& inbound) {
    return inbound && inbound->client() != nullptr && !inbound->connection->closing() &&
           (has_turned_away_ || !inbound->from_operator);
  };
  return rules_.has_slot({static_cast<std::size_t>(std::ranges::count_if(all.all(), counts)),
                          members_.links().extra_count()});
}

Taken Hellos::take_peer(Connections& all, Inbound& from, const wire::Hello& hello) {
  if (all.stopping()) return Taken::kClose;
  const NodeId peer(hello.node_id());
  const DirectoryId directory{hello.directory_id()->high(), hello.directory_id()->low()};
  if (hello.founding() != nullptr && hello.founding()->takes_part() != 0) {
    directories_.vouch(peer, directory);
  }
  if (directories_.doubts(peer)) {
    return refuse(from, {Errc::kWrongIdentity,
                         "node " + std::to_string(options_.identity.node.value()) +
                             " has cut its log, and accepts node " + std::to_string(peer.value()) +
                             " only with a data directory that has taken part in the cluster"});
  }
  switch (directories_.meet(peer, directory, hello.features())) {
    case PeerDirectories::Answer::kOther:
      return refuse(
          from, {Errc::kWrongIdentity, directories_.refusal(options_.identity.node, peer, directory,
                                                            PeerDirectories::Reader::kPeer)});
    case PeerDirectories::Answer::kLater:
      // Looked at again when something became durable, and with each tick. Bounded by the time for
      // a hello: on a full disk the peer gives up, and dials again.
      return Taken::kLater;
    case PeerDirectories::Answer::kSame:
      break;
  }
  admission_.hear(peer, hello);
  const replication::Lane lane = HelloRules::lane_of(hello);
  std::vector<net::Connection*> replaced;
  for (const auto& inbound : all.all()) {
    const replication::PeerSession* const other = inbound ? inbound->peer() : nullptr;
    if (other == nullptr || other->peer != peer || other->connection.closing()) continue;
    // With another number of shards, one of the two connections is of an earlier process.
    if (other->lane.shards == lane.shards && other->lane != lane) continue;
    // This one waited until the peer gave it up and dialled again.
    if (all.came_later(other->connection, *from.connection)) return Taken::kClose;
    replaced.push_back(&other->connection);
  }
  // The peer dialled again because it believes the old connection dead. Answers go to the new one.
  for (net::Connection* const connection : replaced) connection->close();
  from.session.emplace<replication::PeerSession>(peer, *from.connection, lane);
  from.peer()->is_witness = hello.is_witness();
  from.connection->let_buffer_grow();
  // The pauses of a link with few entries would look like stalls.
  io::skip_quick_acks(std::to_underlying(from.socket));
  return welcome(from);
}

/// Before all other rules: they compare the peer with members that are not its own.
std::optional<Taken> Hellos::turn_away_other_cluster(Inbound& from, const wire::Hello& hello) {
  using Verdict = SecondCluster::Verdict;
  const storage::DirectoryIdentity& own = options_.identity;
  if (hello.cluster() != cluster_id_of(own.cluster_name).value()) return std::nullopt;
  std::optional<Verdict> verdict;
  if (hello.role() == wire::Role::Peer && hello.target_node_id() == own.node.value()) {
    verdict = admission_.judge_cluster(hello);
  } else if (identities_differ(hello.cluster_identity(), admission_.identity())) {
    verdict = Verdict::kRefuse;
  }
  if (!verdict) return std::nullopt;
  const std::string identity = cluster_identity_text(admission_.identity());
  if (verdict == Verdict::kRefuse) {
    return refuse(
        from, {Errc::kWrongCluster, "this is node " + std::to_string(own.node.value()) +
                                        " of another cluster with the name '" + own.cluster_name +
                                        "': its identity is " + identity});
  }
  on_forgotten_("node " + std::to_string(hello.node_id()) +
                " belongs to a cluster of this name that runs already, and knew this node with "
                "another data directory: start it with that one, or join with --join and an "
                "empty directory. If that node is left over from an earlier cluster, stop it, and "
                "start this one with --cluster-identity " +
                identity);
  return Taken::kClose;
}

Taken Hellos::welcome(Inbound& from) {
  if (gate_ != nullptr) gate_->on_welcome(from);
  from.connection->allow_frames(net::frame_bytes_max(options_.config.batch_bytes_max));
  const replication::PeerSession* const peer = from.peer();
  rules_.reply(from.connection->out(), {},
               {.shard = from.asked_shard,
                .to_peer = from.peer() != nullptr,
                .active_features = members_.features().active,
                .founding = members_.founding_word(),
                .limit = &groups_.batch_limit(),
                .testimony = admission_.testimony_for(peer != nullptr ? peer->peer : kNoNode),
                .is_restored = options_.is_restored,
                .acknowledged = peer != nullptr && peer->is_witness
                                    ? admission_.acknowledged_by(peer->peer, peer->lane)
                                    : std::vector<wire::Acknowledged>{},
                .has_left = members_.has_left(),
                .moved = members_.links().unlisted()});
  if (from.client() != nullptr) from.client()->reply_bytes_max = groups_.batch_limit().bytes();
  if (from.peer() != nullptr && options_.shard == ShardId(0)) tell_members(from);
  if (from.peer() != nullptr && !groups_.claims().of(options_.identity.node).empty()) {
    tell_claim(from);
  }
  return Taken::kYes;
}

Taken Hellos::refuse(Inbound& from, const HelloVerdict& verdict,
                     std::vector<std::uint8_t> released) {
  if (!verdict.is_news) {
    groups_.refusals().count(verdict.code);
    reporter_.on_refused(verdict.why);
    if (from.guest) from.guest->note_login(verdict.code, from.guest->proof.name, verdict.why);
  }
  rules_.reply(from.connection->out(), verdict,
               {.shard = options_.shard,
                .released = std::move(released),
                .moved = verdict.is_news ? told_addresses() : AddressMap()});
  from.refused = true;  // closed when the reply has left (Connections::sweep())
  return Taken::kYes;
}

/// For a Scout.
AddressMap Hellos::told_addresses() const {
  AddressMap told = options_.node->addresses.told();
  if (std::string own = admission_.testimony_for(kNoNode).address; !own.empty())
    told[options_.identity.node] = std::move(own);
  return told;
}

// --- news of the members -------------------------------------------------------------------------

void Hellos::tell_members(Connections& all) {
  // A peer may have left group 0 before it heard why.
  if (options_.shard == ShardId(0)) {
    for (const auto& inbound : all.all()) {
      if (inbound && inbound->peer() != nullptr) tell_members(*inbound);
    }
  }
  // Clients need to find those that came.
  for (const auto& inbound : all.all()) {
    if (inbound && inbound->client() != nullptr) all.repeat_welcome(*inbound);
  }
}

void Hellos::tell_identity(Connections& all) {
  if (identity_told_ != 0 || (identity_told_ = admission_.identity()) == 0) return;
  for (const auto& inbound : all.all()) {
    if (!inbound || inbound->is_new() || inbound->ends()) continue;
    if (identities_differ(inbound->cluster_identity, identity_told_)) {
      inbound->connection->close();
    } else if (inbound->client() != nullptr && inbound->knows_identity) {
      all.repeat_welcome(*inbound);
    }
  }
}

void Hellos::tell_certificate(Connections& all, std::uint64_t end_s) {
  for (Inbound* const inbound : all.active()) {
    if (inbound->peer() == nullptr || inbound->ends()) continue;
    if (std::exchange(inbound->certificate_told_s, end_s) == end_s) continue;
    flatbuffers::FlatBufferBuilder envelope;
    wire::PeerMessagesBuilder messages(envelope);
    messages.add_certificate_end_s(end_s);
    envelope.Finish(messages.Finish());
    net::stage_frame(inbound->connection->out(), FrameKind::kPeerMessages, envelope, 0);
  }
}

void Hellos::repeat_welcome(Inbound& client) {
  if (client.version < 2 || client.ends()) return;
  rules_.reply(client.connection->out(), {},
               {.shard = client.asked_shard,
                .active_features = members_.features().active,
                .limit = &groups_.batch_limit(),
                .testimony = {.cluster_identity = admission_.identity()},
                .is_restored = options_.is_restored,
                .has_left = members_.has_left(),
                .moved = members_.links().unlisted()});
}

void Hellos::tell_claim(Connections& all) {
  for (const auto& inbound : all.all()) {
    if (inbound && inbound->peer() != nullptr) tell_claim(*inbound);
  }
}

void Hellos::tell_claim(Inbound& peer) {
  if (peer.connection->closing()) return;
  flatbuffers::FlatBufferBuilder envelope;
  const auto bounds = envelope.CreateVector(groups_.claims().of(options_.identity.node));
  wire::PeerMessagesBuilder messages(envelope);
  messages.add_claimed(bounds);
  envelope.Finish(messages.Finish());
  net::stage_frame(peer.connection->out(), FrameKind::kPeerMessages, envelope, 0);
}

/// Only its shard 0 may spread them.
void Hellos::tell_members(Inbound& peer) {
  if (peer.peer()->lane.shard != ShardId(0)) return;
  const catalogue::Catalogue& members = *members_.catalogue();
  if (members.revision == 0 || peer.connection->closing()) return;
  const auto bytes = catalogue::encode(members);
  flatbuffers::FlatBufferBuilder envelope;
  const auto encoded =
      envelope.CreateVector(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  wire::PeerMessagesBuilder messages(envelope);
  messages.add_catalogue(encoded);
  envelope.Finish(messages.Finish());
  net::stage_frame(peer.connection->out(), FrameKind::kPeerMessages, envelope, 0);
}

}  // namespace sluice::shard
