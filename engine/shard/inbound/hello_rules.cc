#include "engine/shard/inbound/hello_rules.h"

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <span>
#include <vector>

#include "engine/net/frames.h"
#include "engine/shard/cluster/node_list.h"
#include "wire/checksum.h"

namespace sluice::shard {

std::string HelloRules::name() const { return "node " + std::to_string(identity_.node.value()); }

HelloVerdict HelloRules::judge(const wire::Hello& hello, Load load, bool takes_part,
                               bool is_trusted) const {
  const bool peer = hello.role() == wire::Role::Peer;
  if (!peer && hello.role() != wire::Role::Client) {
    return {Errc::kInvalidRequest, "a hello names neither a peer nor a client"};
  }
  const std::uint64_t cluster = cluster_id_of(identity_.cluster_name).value();
  const std::string named = hello.cluster_name() != nullptr ? hello.cluster_name()->str() : "";
  // A client may leave both out. What it names, by name or by hash, must be this cluster.
  const bool other_id = hello.cluster() != cluster && (peer || hello.cluster() != 0);
  if (other_id || (!named.empty() && named != identity_.cluster_name)) {
    return {Errc::kWrongCluster, "this is " + name() + " of cluster '" + identity_.cluster_name +
                                     "', not of '" + named + "'"};
  }
  if (hello.target_node_id() != 0 && hello.target_node_id() != identity_.node.value()) {
    return {Errc::kInvalidRequest,
            "this is " + name() + ", not node " + std::to_string(hello.target_node_id())};
  }
  if (peer) {
    HelloVerdict verdict = judge_peer(hello, takes_part);
    if (verdict.code != Errc::kOk) return verdict;
  }
  if (hello.shard() >= (peer ? identity_.shards : kNodeShardsMax)) {
    return {Errc::kInvalidRequest, "there is no shard " + std::to_string(hello.shard())};
  }
  const bool is_here = shard_for(hello, identity_.shards) == shard_;
  if (peer || !is_here) return {};
  return judge_load(load, hello.from_operator() && is_trusted);
}

/// Clients may not take the places that peers need to come back, nor those of operators, who have
/// to see what happens when clients have taken all others.
HelloVerdict HelloRules::judge_load(Load load, bool from_operator) const {
  const auto living = std::ranges::count_if(members_->members, [](const auto& member) {
    return member.state != catalogue::State::kRemoved;
  });
  const auto peers = static_cast<std::size_t>(std::max<std::ptrdiff_t>(living, 1) - 1);
  const std::size_t for_peers = 2 * (peers + load.extra_links);
  const std::size_t for_clients =
      config_.connections_max - std::min<std::size_t>(config_.connections_max, for_peers);
  if (load.clients < for_clients + (from_operator ? kOperatorPlaces : 0)) return {};
  const std::string beside =
      load.extra_links == 0 ? "" : " beside " + std::to_string(for_peers) + " connections of nodes";
  return {Errc::kOverloaded, name() + " has " + std::to_string(load.clients) +
                                 " clients, all that it takes" + beside +
                                 "; raise --connections-max, or the limit of open files"};
}

HelloVerdict HelloRules::judge_peer(const wire::Hello& hello, bool takes_part) const {
  if (hello.directory_id() == nullptr) {
    return {Errc::kInvalidRequest, "the hello of a peer names no data directory"};
  }
  const NodeId peer(hello.node_id());
  const std::string peer_name = "node " + std::to_string(peer.value());
  // Until the last group has let it go, its vote may be needed.
  const bool is_here = hello.shard() == shard_.value();
  if (is_here && members_->was_removed(peer) && !takes_part) {
    return {Errc::kInvalidRequest,
            peer_name +
                " was removed from the cluster: keep it running until it "
                "says that it may stop",
            /*was_removed=*/true};
  }
  if (!has_all(hello.features(), active_))
    return {Errc::kBadVersion, replication::refusal_of_program(peer, hello.features())};
  if (hello.target_shards() != identity_.shards) {
    return {.code = Errc::kInvalidRequest,
            .why = name() + " has " + std::to_string(identity_.shards) + " shards",
            .is_news = true};
  }
  // A founding list that differs would make a second cluster: each list can have a majority of its
  // own. A node that this one has not heard of yet is welcome if it knows the same founders.
  std::vector<NodeId> founders;
  if (hello.founders() != nullptr) {
    for (const std::uint32_t node : *hello.founders()) founders.emplace_back(node);
  }
  if (!founders.empty() && founders != members_->founders) {
    return {Errc::kInvalidRequest, peer_name + " was started with the members " + list(founders) +
                                       ", and " + name() + " with " + list(members_->founders) +
                                       ": name the same --peer list on all nodes that found a "
                                       "cluster; add nodes later with --join"};
  }
  const bool is_known = !founders.empty() || members_->find(peer) != nullptr;
  if (peer == identity_.node || peer == kNoNode || !is_known) {
    return {Errc::kInvalidRequest, peer_name + " is not among the peers of " + name()};
  }
  // Groups may be created while this node or the other is away, even before a founder has heard
  // that the cluster began. Until then all have the same.
  const bool begins = hello.founding() != nullptr && hello.founding()->takes_part() == 0;
  const bool fits = members_->groups != 0 ||
                    (begins ? hello.groups() == config_.groups : hello.groups() >= config_.groups);
  if (!fits) {
    return {Errc::kInvalidRequest, name() + " has " + std::to_string(config_.groups) + " groups, " +
                                       peer_name + " has " + std::to_string(hello.groups()) +
                                       "; start all nodes with the same --groups"};
  }
  const replication::Lane lane = lane_of(hello);
  if (lane.shards > kNodeShardsMax || lane.shard.value() >= lane.shards) {
    return {Errc::kInvalidRequest,
            peer_name + " has no shard " + std::to_string(lane.shard.value())};
  }
  return {};
}

namespace {

/// Returns the rest, which fits into the reply. A shard of 0.5.0 has only one page.
std::span<const wire::Acknowledged> stage_pages(net::SendQueue& out, ShardId shard,
                                                std::span<const wire::Acknowledged> all) {
  for (; all.size() > kGroupsPerShardMax; all = all.subspan(kGroupsPerShardMax)) {
    flatbuffers::FlatBufferBuilder envelope;
    const auto list = envelope.CreateVectorOfStructs(all.data(), kGroupsPerShardMax);
    wire::HelloReplyBuilder page(envelope);
    page.add_is_page(true);
    page.add_shard(shard.value());
    page.add_acknowledged(list);
    envelope.Finish(page.Finish());
    net::stage_frame(out, FrameKind::kHelloReply, envelope, 0);
  }
  return all;
}

}  // namespace

void HelloRules::reply(net::SendQueue& out, const HelloVerdict& verdict, Reply options) const {
  const std::span<const wire::Acknowledged> last_page =
      stage_pages(out, options.shard, options.acknowledged);
  flatbuffers::FlatBufferBuilder envelope;
  const auto text = envelope.CreateString(verdict.why);
  const auto cluster_name = envelope.CreateString(identity_.cluster_name);
  const auto policy = envelope.CreateString(config_.fsync.to_string());
  const wire::DirectoryIdBytes directory(identity_.directory.high, identity_.directory.low);
  const wire::Founding founding(options.founding.directories,
                                std::uint8_t{options.founding.takes_part}, 0, 0, 0);
  std::vector<std::uint32_t> nodes, limits;
  std::vector<std::string> addresses;
  for (const catalogue::Member& member : members_->members) {
    if (member.state == catalogue::State::kRemoved) continue;
    if (options.has_left && member.node == identity_.node) continue;
    nodes.push_back(member.node.value());
    const auto moved = options.moved.find(member.node);
    addresses.push_back(moved != options.moved.end() ? moved->second : member.address);
    if (options.to_peer && options.limit != nullptr)
      limits.push_back(options.limit->of(member.node));
  }
  const auto node_list = envelope.CreateVector(nodes);
  const auto address_list = envelope.CreateVectorOfStrings(addresses);
  // Empty if this shard has no groups: then none of them needs the node.
  const auto released = verdict.was_removed ? envelope.CreateVector(options.released) : 0;
  const auto program = envelope.CreateString(config_.program);
  const auto limit_list = limits.empty() ? 0 : envelope.CreateVector(limits);
  const auto acknowledged =
      last_page.empty() ? 0 : envelope.CreateVectorOfStructs(last_page.data(), last_page.size());
  const auto& witnessed = options.testimony.witnessed;
  const std::uint32_t batch_bytes_max = options.limit == nullptr ? config_.batch_bytes_max
                                        : options.to_peer        ? options.limit->own_bytes()
                                                                 : options.limit->bytes();
  const wire::Retention retention(config_.retain_bytes, config_.retain_age_ns);
  envelope.Finish(wire::CreateHelloReply(
      envelope, static_cast<std::uint16_t>(verdict.code), text, cluster_name,
      cluster_id_of(identity_.cluster_name).value(), identity_.node.value(),
      options.to_peer ? &directory : nullptr, options.shard.value(), identity_.shards,
      config_.groups, batch_bytes_max, policy, kVersion, /*active_version=*/kVersion, node_list,
      address_list, members_->revision, options.to_peer ? &founding : nullptr, released, program,
      kFeatures, options.active_features, limit_list, options.testimony.cluster_identity,
      options.is_restored, witnessed ? &*witnessed : nullptr, acknowledged, verdict.is_lost,
      config_.batch_bytes_max, options.to_peer ? &retention : nullptr,
      options.to_peer && options.testimony.is_current, options.to_peer ? config_.groups_max : 0));
  net::stage_frame(out, FrameKind::kHelloReply, envelope, 0);
}

}  // namespace sluice::shard
