// ClientRequests: the state of this shard's groups, and its counters.
#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "engine/access/guest.h"
#include "engine/net/frames.h"
#include "engine/serving/client_requests.h"
#include "wire/listener_status.h"
#include "wire/printable.h"

namespace sluice::serving {
namespace {

/// Thousands of groups have a few rules between them: so one byte for each is enough.
class RetentionList {
 public:
  void add(const Retention& retention) {
    auto at = std::ranges::find(rules_, retention);
    // More of them than a byte can name: the last one stands for the others.
    if (at == rules_.end() && rules_.size() > std::numeric_limits<std::uint8_t>::max()) --at;
    if (at == rules_.end()) at = rules_.insert(at, retention);
    positions_.push_back(static_cast<std::uint8_t>(at - rules_.begin()));
  }
  [[nodiscard]] std::vector<wire::Retention> rules() const {
    std::vector<wire::Retention> all;
    for (const Retention& rule : rules_) all.emplace_back(rule.bytes, rule.age_ns);
    return all;
  }
  [[nodiscard]] const std::vector<std::uint8_t>& positions() const { return positions_; }

 private:
  std::vector<Retention> rules_;
  std::vector<std::uint8_t> positions_;
};

auto peers_of(flatbuffers::FlatBufferBuilder& out, const ClusterView& cluster) {
  std::vector<flatbuffers::Offset<wire::PeerStatus>> peers;
  for (const PeerView& peer : cluster.peers()) {
    const auto refusal = out.CreateString(printable(peer.refusal, kNoticeBytesMax));
    peers.push_back(wire::CreatePeerStatus(out, peer.node.value(), peer.connected, refusal));
  }
  return out.CreateVector(peers);
}

/// Released commands read up to the commit index. With 0 they would print an empty log; with this
/// one they ask, and hear that there is no such group.
wire::GroupStatus forgotten_group(std::uint32_t id, NodeId self) {
  constexpr std::uint64_t kEnd = std::uint64_t{1} << 52;
  constexpr auto kRole = static_cast<std::uint8_t>(raft::Role::kLeader);
  return wire::GroupStatus(/*term=*/0, kEnd + 1, kEnd, kEnd, kEnd, id, self.value(), kRole,
                           /*settled=*/1, /*at_rest=*/1, /*deleted=*/1, 0);
}

auto access_of(flatbuffers::FlatBufferBuilder& out, const AccessStatus& status) {
  std::vector<flatbuffers::Offset<flatbuffers::String>> hosts;
  std::vector<std::uint32_t> ago_s;
  for (const AccessStatus::Host& host : status.anonymous) {
    hosts.push_back(out.CreateString(host.address));
    ago_s.push_back(static_cast<std::uint32_t>(host.ago_s));
  }
  return wire::CreateNodeAccessDirect(out, static_cast<std::uint8_t>(status.mode), status.exposed,
                                      status.origin, status.expires_s,
                                      status.problem.substr(0, 500).c_str(), &hosts, &ago_s);
}

bool may_see(const ClientSession& client, access::Act act, GroupId group = {}) {
  return client.guest == nullptr || access::allows(client.guest->rights(), act, group);
}

std::uint32_t kib_of(std::uint64_t bytes) {
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>((bytes + 1023) / 1024, std::numeric_limits<std::uint32_t>::max()));
}

}  // namespace

std::uint8_t ClientRequests::disk_percent() const {
  if (!options_.disk_percent) return 0;
  return static_cast<std::uint8_t>(std::min(options_.disk_percent(), 100u));
}

net::Connection::Taken ClientRequests::tell_figures(ClientSession& to, std::uint64_t request_id) {
  const Figures figures = options_.figures();
  std::vector<wire::FigureValue> all;
  for (const auto& [figure, values] : figures.all()) {
    for (const auto& [label, value] : values) {
      all.emplace_back(value, label, static_cast<std::uint16_t>(figure), std::uint16_t{0});
    }
  }
  flatbuffers::FlatBufferBuilder envelope;
  const auto list = envelope.CreateVectorOfStructs(all);
  const auto program = envelope.CreateString(options_.program);
  const auto listeners =
      figures.listeners().empty() ? 0 : encode_listeners(envelope, figures.listeners());
  wire::ClientStatusReplyBuilder reply(envelope);
  reply.add_request_id(request_id);
  reply.add_node_id(options_.node.value());
  reply.add_shard(options_.shard.value());
  reply.add_program(program);
  reply.add_figures(list);
  reply.add_listeners(listeners);
  envelope.Finish(reply.Finish());
  net::stage_frame(to.connection.out(), FrameKind::kClientStatusReply, envelope, 0);
  return Taken::kYes;
}

net::Connection::Taken ClientRequests::on_status(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientStatus>(frame);
  if (!envelope) return Taken::kClose;
  if ((*envelope)->figures() && options_.figures) {
    return tell_figures(from, (*envelope)->request_id());
  }
  const std::uint64_t revision = cluster_.members()->revision;
  std::vector<wire::GroupStatus> groups;
  std::vector<std::uint32_t> log_kib;
  RetentionList retentions;
  groups.reserve(groups_.all().size());
  log_kib.reserve(groups_.all().size());
  // Commands of 0.1.1 wait until each number has a leader with the right members.
  std::size_t rows_left =
      kGroupsPerShardMax - std::min<std::size_t>(groups_.all().size(), kGroupsPerShardMax);
  std::uint32_t next = options_.shard.value();
  const auto add_forgotten_below = [&](std::uint32_t end) {
    for (; next < end && rows_left > 0; next += options_.shards, --rows_left) {
      if (!may_see(from, access::Act::kGroupStatus, GroupId(next))) continue;
      groups.push_back(forgotten_group(next, options_.node));
      log_kib.push_back(0);
      retentions.add({});
    }
    next = end + options_.shards;
  };
  for (const auto& group : groups_.all()) {
    add_forgotten_below(group->id.value());
    if (!may_see(from, access::Act::kGroupStatus, group->id)) continue;
    const auto& raft = group->raft;
    const MembersStanding members = cluster_.standing_of(*group);
    groups.emplace_back(raft.term().value(), group->index.first_index().value(),
                        raft.log().last_index().value(), raft.durable_index().value(),
                        raft.commit_index().value(), group->id.value(), raft.leader().value(),
                        static_cast<std::uint8_t>(raft.role()), std::uint8_t{members.settled},
                        std::uint8_t{raft.at_rest()}, std::uint8_t{group->deleted},
                        members.waits_for.value());
    log_kib.push_back(kib_of(group->index.size_bytes()));
    retentions.add(group->retention);
  }
  add_forgotten_below(groups_.made_below());
  const auto& commit = commit_.counters();
  const wire::ShardCounters counters(commit.chunks_written, commit.flushes, commit.bytes_written,
                                     groups_.counters().batches_appended,
                                     groups_.counters().entries_appended,
                                     commit_.tail().bytes_used() + connections_memory_bytes);
  const segments::SpaceUse use = commit_.log().space_use();
  const wire::SpaceUse space(use.retained_bytes, use.prepared_bytes, use.reserve_bytes,
                             std::uint8_t{commit_.full()}, disk_percent(), std::uint16_t{0},
                             commit_.write_us());
  flatbuffers::FlatBufferBuilder reply;
  const auto policy = reply.CreateString(options_.fsync_policy);
  const auto list = reply.CreateVectorOfStructs(groups);
  const bool of_node = may_see(from, access::Act::kNodeStatus);
  const auto stages = !of_node ? 0 : reply.CreateVectorOfStructs(commit_.stages().buckets());
  // With the most groups that a shard can have, these may find no room beside the stages.
  constexpr std::size_t kBesideBytes = 8192;
  const std::size_t bytes = groups.size() * (sizeof(wire::GroupStatus) + 5) +
                            commit_.stages().buckets().size() * sizeof(wire::StageBucket);
  if (bytes + kBesideBytes > kEnvelopeBytesMax) {
    log_kib.clear();
    retentions = {};
  }
  const auto sizes = reply.CreateVector(log_kib);
  const auto rules = reply.CreateVectorOfStructs(retentions.rules());
  const auto rule_of = reply.CreateVector(retentions.positions());
  flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<wire::PeerStatus>>> peers = 0;
  flatbuffers::Offset<wire::NodeAccess> protection = 0;
  if (of_node && options_.shard == ShardId(0)) {
    peers = peers_of(reply, cluster_);
    if (options_.access != nullptr) protection = access_of(reply, options_.access->status());
  }
  const auto program = reply.CreateString(options_.program);
  const FeatureState features = cluster_.features();
  reply.Finish(wire::CreateClientStatusReply(
      reply, (*envelope)->request_id(), options_.node.value(), options_.shard.value(), policy, list,
      of_node ? &counters : nullptr, stages, revision, of_node ? &space : nullptr, sizes, rules,
      rule_of, !cluster_.takes_part(), peers, program, kFeatures, features.raised, features.active,
      /*code=*/0, protection, of_node ? groups_.made_below() : 0));
  net::stage_frame(from.connection.out(), FrameKind::kClientStatusReply, reply, 0);
  return Taken::kYes;
}

}  // namespace sluice::serving
