// ClientRequests: the state of this shard's groups, and its counters.
#include <algorithm>
#include <utility>
#include <vector>

#include "engine/access/guest.h"
#include "engine/net/frames.h"
#include "engine/serving/client_requests.h"
#include "engine/serving/status_rows.h"
#include "wire/listener_status.h"
#include "wire/placement.h"
#include "wire/printable.h"

namespace sluice::serving {
namespace {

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

/// With a part of the list, a backup of 0.5.0 would take the other groups for deleted ones. It
/// gives up at once after this code.
net::Connection::Taken refuse_status(ClientSession& to, std::uint64_t request_id) {
  flatbuffers::FlatBufferBuilder envelope;
  wire::ClientStatusReplyBuilder reply(envelope);
  reply.add_request_id(request_id);
  reply.add_code(std::to_underlying(Errc::kTooLarge));
  envelope.Finish(reply.Finish());
  net::stage_frame(to.connection.out(), FrameKind::kClientStatusReply, envelope, 0);
  return net::Connection::Taken::kYes;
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
  const bool with_copies = request.selection() == wire::GroupSelection::All;
  const auto first_from = [&](std::uint64_t number) -> std::uint64_t {
    if (number >= groups_.made_below()) return number;
    const GroupId from(static_cast<std::uint32_t>(number));
    if (with_copies) return groups_.deleted().next_kept(from).value();
    const auto report = known.reports.lower_bound(from);
    return report == known.reports.end() ? groups_.made_below() : report->first.value();
  };
  std::uint64_t next = first_from(std::max(request.from_group(), options_.shard.value()));
  for (; next < groups_.made_below() && reports.size() + copies.size() < kPageBytes;
       next = first_from(next + options_.shards)) {
    const GroupId id(static_cast<std::uint32_t>(next));
    if (groups_.is_deleted(id) || !may_see(to, access::Act::kGroupStatus, id)) continue;
    if (known.reports.contains(id)) append_record(reports, known.report_of(id));
    if (!with_copies) continue;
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
  if (next < groups_.made_below()) reply.add_next_group(static_cast<std::uint32_t>(next));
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
  const StatusRows rows({options_.node, options_.shard, options_.shards, groups_, cluster_}, from,
                        **envelope);
  if (rows.are_too_many()) return refuse_status(from, (*envelope)->request_id());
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
  const bool of_node = may_see(from, access::Act::kNodeStatus);
  const auto stages = !of_node ? 0 : reply.CreateVectorOfStructs(commit_.stages().buckets());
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
  constexpr std::size_t kBesideBytes = 8192;
  const StatusRows::Lists lists = rows.encode(reply, kBesideBytes);
  reply.Finish(wire::CreateClientStatusReply(
      reply, (*envelope)->request_id(), options_.node.value(), options_.shard.value(), policy,
      lists.groups, of_node ? &counters : nullptr, stages, revision, of_node ? &space : nullptr,
      lists.log_kib, lists.retentions, lists.retention_of, !cluster_.takes_part(), peers, program,
      kFeatures, features.raised, features.active, /*code=*/0, protection,
      of_node ? groups_.made_below() : 0, /*figures=*/0, /*listeners=*/0, /*reports=*/0,
      /*copies=*/0, rows.next_group(), /*disk=*/nullptr, directory, settings, lists.base_kib,
      lists.owners, lists.owner_texts, lists.names, lists.last_terms, rows.are_selected(),
      rows.later_group(), of_node && rows.totals() ? &*rows.totals() : nullptr));
  net::stage_frame(from.connection.out(), FrameKind::kClientStatusReply, reply, 0);
  return Taken::kYes;
}

}  // namespace sluice::serving
