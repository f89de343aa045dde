// ClientRequests: the state of this shard's groups, and its counters.
#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "engine/access/guest.h"
#include "engine/group/compaction_rules.h"
#include "engine/group/owner.h"
#include "engine/net/frames.h"
#include "engine/serving/client_requests.h"
#include "wire/listener_status.h"
#include "wire/owner_rows.h"
#include "wire/placement.h"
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

auto peers_of(flatbuffers::FlatBufferBuilder& out, const ClusterView& cluster,
              bool knows_placement) {
  constexpr std::size_t kOlderPeersMax = 62;  // older clients take 64 tables
  std::vector<flatbuffers::Offset<wire::PeerStatus>> peers;
  for (const PeerView& peer : cluster.peers()) {
    if (!knows_placement && peers.size() == kOlderPeersMax) break;
    const auto refusal = out.CreateString(printable(peer.refusal, kNoticeBytesMax));
    peers.push_back(wire::CreatePeerStatus(out, peer.node.value(), peer.connected, refusal));
  }
  return out.CreateVector(peers);
}

/// Released commands read up to the commit index. With 0 they would print an empty log; with this
/// one they ask, and hear that there is no such group.
wire::GroupStatus forgotten_group(std::uint32_t id, NodeId self, std::optional<Index> data_end) {
  constexpr std::uint64_t kEnd = kRowEndUnknown;
  constexpr auto kRole = static_cast<std::uint8_t>(raft::Role::kLeader);
  return wire::GroupStatus(/*term=*/0, kEnd + 1, kEnd, data_end.value_or(Index(kEnd)).value(), kEnd,
                           id, self.value(), kRole,
                           /*settled=*/1, /*at_rest=*/1, /*deleted=*/1, 0);
}

wire::GroupStatus held_group(const group::Group& group, const MembersStanding& members, int flags,
                             std::optional<Index> data_end) {
  const raft::Raft& raft = group.raft;
  return wire::GroupStatus(
      raft.term().value(), group.first_index().value(), raft.log().last_index().value(),
      data_end.value_or(raft.durable_index()).value(), raft.commit_index().value(),
      group.id.value(), raft.leader().value(), static_cast<std::uint8_t>(raft.role()),
      std::uint8_t{members.settled}, static_cast<std::uint8_t>((raft.at_rest() ? 1 : 0) | flags),
      std::uint8_t{group.deleted}, members.waits_for.value());
}

/// Without a report, older clients get an end that they never reach, and not an empty log.
wire::GroupStatus absent_group(GroupId id, const GroupReport& report, bool knows_placement) {
  const std::uint64_t end =
      report.is_heard() || knows_placement ? report.commit_index.value() : kRowEndUnknown;
  const int flags = knows_placement ? kRowIsElsewhere | (report.is_placed() ? kRowIsPlaced : 0) : 0;
  return wire::GroupStatus(report.stamp.term.value(),
                           std::max(report.first_index, Index(1)).value(), end, end, end,
                           id.value(), report.leader.value(), /*role=*/0, /*settled=*/0,
                           static_cast<std::uint8_t>(1 | flags), /*deleted=*/0, 0);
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

auto settings_of(flatbuffers::FlatBufferBuilder& out,
                 const std::map<ClusterSetting, SettingInUse>& settings) {
  std::vector<wire::SettingValue> list;
  for (const auto& [setting, one] : settings)
    list.emplace_back(one.value, std::to_underlying(setting), std::to_underlying(one.source), 0, 0);
  return out.CreateVectorOfStructs(list);
}

bool may_see(const ClientSession& client, access::Act act, GroupId group = {}) {
  return client.guest == nullptr || access::allows(client.guest->rights(), act, group);
}

std::uint32_t kib_of(std::uint64_t bytes) {
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>((bytes + 1023) / 1024, std::numeric_limits<std::uint32_t>::max()));
}

struct Rows {
  void add(const wire::GroupStatus& group, std::uint64_t size_bytes, const Retention& retention,
           const group::Base* base = nullptr) {
    groups.push_back(group);
    log_kib.push_back(kib_of(size_bytes));
    base_kib.push_back(base != nullptr ? kib_of(base->size_bytes) : 0);
    retentions.add(retention);
  }
  /// Of the last row.
  void add_owner(GroupOwner owner) {
    if (owner != GroupOwner{}) owners.emplace_back(groups.size() - 1, std::move(owner));
  }
  std::vector<wire::GroupStatus> groups;
  std::vector<std::uint32_t> log_kib, base_kib;
  RetentionList retentions;
  std::vector<std::pair<std::size_t, GroupOwner>> owners;
};

Rows rows_for(const ClientSession& client, const ClientRequests::Options& options,
              group::Groups& groups, const ClusterView& cluster) {
  const bool knows_placement = has_all(client.features, kPlacement);
  const bool knows_owners = has_all(client.features, kGroupConfig);
  const GroupId offsets_group = cluster.members()->offsets_group;
  const group::Whereabouts& known = groups.whereabouts();
  std::vector<GroupId> ids;
  for (const auto& group : groups.all()) ids.push_back(group->id);
  for (const auto& [id, copy] : known.copies) {
    if (groups.find(id) == nullptr && groups.is_elsewhere(id)) ids.push_back(id);
  }
  std::ranges::inplace_merge(ids, ids.begin() + std::ssize(groups.all()));
  // A backup asks whether it has all entries of a deleted log.
  const auto data_end_of = [&](GroupId id) {
    return knows_owners ? groups.deleted().end_of(id) : std::nullopt;
  };
  Rows rows;
  // Commands of 0.1.1 wait until each number has a leader with the right members.
  std::size_t rows_left =
      kGroupsPerShardMax - std::min<std::size_t>(ids.size(), kGroupsPerShardMax);
  std::uint32_t next = options.shard.value();
  const auto add_forgotten_below = [&](std::uint32_t end) {
    for (; next < end && rows_left > 0; next += options.shards, --rows_left) {
      if (may_see(client, access::Act::kGroupStatus, GroupId(next)))
        rows.add(forgotten_group(next, options.node, data_end_of(GroupId(next))), 0, {});
    }
    next = end + options.shards;
  };
  for (const GroupId id : ids) {
    add_forgotten_below(id.value());
    if (!may_see(client, access::Act::kGroupStatus, id)) continue;
    const group::Group* const group = groups.find(id);
    if (group == nullptr || group->is_hidden) {
      const GroupReport& report = known.report_of(id);
      rows.add(absent_group(id, report, knows_placement), report.size_bytes, report.retention);
      if (knows_owners) rows.add_owner(report.owner);
    } else {
      int flags = knows_placement && known.is_placed(*group) ? kRowIsPlaced : 0;
      if (has_all(client.features, kClusterSettings)) {
        const raft::Demand demand = groups.cluster_demand().in_force(*group);
        flags |= (demand.by_operator ? kRowDemandsAlways : 0) |
                 (demand.by_cluster ? kRowAlwaysByCluster : 0);
      }
      if (has_all(client.features, kWriters) && group->waits_for_consumer &&
          group->raft.role() == raft::Role::kLeader)
        flags |= kRowWaitsForConsumer;
      rows.add(held_group(*group, cluster.standing_of(*group), flags, data_end_of(id)),
               group->size_bytes(), group->config.retention,
               group->deleted ? nullptr : group::base_of(*group));
      if (knows_owners && !group->deleted) rows.add_owner(group::owner_of(*group, offsets_group));
    }
  }
  add_forgotten_below(groups.made_below());
  return rows;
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

net::Connection::Taken ClientRequests::tell_placement(ClientSession& to,
                                                      const wire::ClientStatus& request) {
  constexpr std::size_t kPageBytes = 256u << 10;
  const group::Whereabouts& known = groups_.whereabouts();
  std::vector<std::uint8_t> reports, copies;
  std::uint32_t next = std::max(request.from_group(), options_.shard.value());
  for (; next < groups_.made_below() && reports.size() + copies.size() < kPageBytes;
       next += options_.shards) {
    const GroupId id(next);
    if (groups_.is_deleted(id) || !may_see(to, access::Act::kGroupStatus, id)) continue;
    if (known.reports.contains(id)) append_record(reports, known.report_of(id));
    const group::Group* const group = groups_.find(id);
    CopyState copy = known.state_of(id, group);
    copy.is_lost |=
        group != nullptr && group->raft.unproven();  // its vote makes no majority either
    append_record(copies, copy);
  }
  flatbuffers::FlatBufferBuilder envelope;
  const auto report_list = envelope.CreateVector(reports);
  const auto copy_list = envelope.CreateVector(copies);
  const wire::DiskSpace disk = cluster_.disk_space();
  wire::ClientStatusReplyBuilder reply(envelope);
  reply.add_request_id(request.request_id());
  reply.add_node_id(options_.node.value());
  reply.add_shard(options_.shard.value());
  reply.add_members_revision(cluster_.members()->revision);
  reply.add_reports(report_list);
  reply.add_copies(copy_list);
  if (next < groups_.made_below()) reply.add_next_group(next);
  if (may_see(to, access::Act::kNodeStatus)) reply.add_disk(&disk);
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
  if ((*envelope)->placement()) return tell_placement(from, **envelope);
  const std::uint64_t revision = cluster_.members()->revision;
  const bool knows_placement = has_all(from.features, kPlacement);
  auto [groups, log_kib, base_kib, retentions, owners] =
      rows_for(from, options_, groups_, cluster_);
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
  const auto policy = reply.CreateString(commit_.fsync().to_string());
  const auto settings = options_.settings ? settings_of(reply, options_.settings()) : 0;
  const auto list = reply.CreateVectorOfStructs(groups);
  const bool of_node = may_see(from, access::Act::kNodeStatus);
  const auto stages = !of_node ? 0 : reply.CreateVectorOfStructs(commit_.stages().buckets());
  // With the most groups that a shard can have, these may find no room beside the stages.
  constexpr std::size_t kBesideBytes = 8192;
  const std::size_t bytes = groups.size() * (sizeof(wire::GroupStatus) + 5) +
                            commit_.stages().buckets().size() * sizeof(wire::StageBucket) +
                            kBesideBytes + options_.directory_path.size();
  if (bytes > kEnvelopeBytesMax) {
    log_kib.clear();
    retentions = {};
  }
  const bool lists_bases = bytes + base_kib.size() * sizeof(std::uint32_t) <= kEnvelopeBytesMax &&
                           std::ranges::any_of(base_kib, [](std::uint32_t kib) { return kib > 0; });
  const auto bases = lists_bases ? reply.CreateVector(base_kib) : 0;
  // The peers of shard 0 come on top, each with a refusal.
  const std::size_t used_bytes = bytes +
                                 (lists_bases ? base_kib.size() * sizeof(std::uint32_t) : 0) +
                                 cluster_.members()->members.size() * kNoticeBytesMax;
  OwnerRows owned(owners.size(),
                  kEnvelopeBytesMax - std::min<std::size_t>(used_bytes, kEnvelopeBytesMax));
  for (const auto& [row, owner] : owners) owned.add(row, owner);
  const auto owner_rows = owners.empty() ? 0 : reply.CreateVectorOfStructs(owned.rows());
  const auto owner_texts = owners.empty() ? 0 : reply.CreateVectorOfStrings(owned.texts());
  const auto sizes = reply.CreateVector(log_kib);
  const auto rules = reply.CreateVectorOfStructs(retentions.rules());
  const auto rule_of = reply.CreateVector(retentions.positions());
  flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<wire::PeerStatus>>> peers = 0;
  flatbuffers::Offset<wire::NodeAccess> protection = 0;
  if (of_node && options_.shard == ShardId(0)) {
    peers = peers_of(reply, cluster_, knows_placement);
    if (options_.access != nullptr) protection = access_of(reply, options_.access->status());
  }
  const auto program = reply.CreateString(options_.program);
  const bool names_directory = of_node && !options_.directory_path.empty();
  const auto directory = names_directory ? reply.CreateString(options_.directory_path) : 0;
  const FeatureState features = cluster_.features();
  reply.Finish(wire::CreateClientStatusReply(
      reply, (*envelope)->request_id(), options_.node.value(), options_.shard.value(), policy, list,
      of_node ? &counters : nullptr, stages, revision, of_node ? &space : nullptr, sizes, rules,
      rule_of, !cluster_.takes_part(), peers, program, kFeatures, features.raised, features.active,
      /*code=*/0, protection, of_node ? groups_.made_below() : 0, /*figures=*/0, /*listeners=*/0,
      /*reports=*/0, /*copies=*/0, /*next_group=*/0, /*disk=*/nullptr, directory, settings, bases,
      owner_rows, owner_texts));
  net::stage_frame(from.connection.out(), FrameKind::kClientStatusReply, reply, 0);
  return Taken::kYes;
}

}  // namespace sluice::serving
