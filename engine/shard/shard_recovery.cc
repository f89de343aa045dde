// Shard: its part in `sluice recover --lost` (engine/recovery/README.md). After kOverloaded the
// client asks again.
#include <cstring>
#include <span>
#include <vector>

#include "engine/group/tenure.h"
#include "engine/group/writer_rules.h"
#include "engine/shard/shard.h"
#include "engine/storage/founder_mark.h"
#include "wire/control.h"
#include "wire/recovery_step.h"

namespace sluice::shard {
namespace {

/// Returns the configuration in which only `self` votes. The other survivors keep their copies.
raft::Configuration sole_voter(const raft::Configuration& now, const Members& members,
                               const wire::ClientMembers& request) {
  const NodeId self = members.voters().self;
  raft::Configuration next{.voters = {self},
                           .revision = members.catalogue()->revision,
                           .wish = now.wish,
                           .demand = now.demand};
  if (!next.wish && request.replicas() != 0) {
    next.wish = raft::Wish{serving::nodes_of(request)};
    std::ranges::sort(next.wish->voters);
  }
  for (const catalogue::Member& member : members.catalogue()->members) {
    if (member.node != self && now.has_member(member.node) && !members.lost().has(member.node))
      next.learners.push_back(member.node);
  }
  return next;
}

/// Returns the unsealed batch, in words for their alignment.
std::vector<std::uint64_t> batch_of(ClusterId cluster, GroupId group, const ControlEntry& entry) {
  std::vector<std::uint64_t> words(BatchBuilder::size_for(entry.bytes.size()) /
                                   sizeof(std::uint64_t));
  BatchBuilder builder(std::as_writable_bytes(std::span(words)),
                       {.cluster = cluster,
                        .group = group,
                        .kind = entry.kind,
                        .first_sequence = entry.first_sequence});
  SLUICE_CHECK(builder.append(entry.bytes));
  (void)builder.finish();
  return words;
}

/// The operator is the leader of `term`, commits the members, closes the log's writer, skips the
/// lost tokens, and is gone. So Raft needs no further rule. One chunk has all entries, so a crash
/// leaves the whole change or none of it. False: there is no room now.
bool append_as_operator(group::Groups& groups, storage::GroupCommit& commit, group::Group& group,
                        Term term, const raft::Configuration& members) {
  const ClusterId cluster = commit.log().options().cluster;
  auto words = batch_of(cluster, group.id,
                        {.kind = BatchKind::kConfiguration, .bytes = group::encode(members)});
  const auto bytes = std::as_writable_bytes(std::span(words));
  const std::optional<ProducerEpoch> writer = group.producers.open_writer();
  group::WriterEpoch closing(cluster, group.id, writer.value_or(kNoEpoch), kNoWriter);
  const std::uint64_t last_token = group::tenure_record(group).last_token;
  // At most, with all that a chunk adds.
  constexpr std::size_t kClosingRecordBytes = 256, kTenureRecordBytes = 384;
  if (commit.make_room(bytes.size() + (writer ? kClosingRecordBytes : 0) +
                       (last_token != 0 ? kTenureRecordBytes : 0)) !=
      storage::GroupCommit::Room::kYes)
    return false;

  const auto append = [&](std::span<std::byte> batch_bytes, const raft::Configuration* named) {
    const BatchView batch = BatchView::trusted(batch_bytes);
    const LogStamp end = group::end_of(group.raft);
    const Index index = end.index.next();
    const raft::AppendRequest request{
        .term = term, .prev_index = end.index, .prev_term = end.term, .commit_index = index};
    const raft::BatchInfo info{term, index, 1, batch.size_bytes(), named};
    if (!group.raft.step(catalogue::kNobody, request, std::span(&info, 1)).accepted) return false;
    seal_batch(batch_bytes, {term, index, group.index.last_checksum(), groups.stamp_ns()});
    groups.append(group, batch);
    return true;
  };
  if (!append(bytes, &members)) return false;
  if (writer) SLUICE_CHECK(append(closing.bytes(), nullptr));
  if (last_token != 0) {
    auto tenure = batch_of(cluster, group.id,
                           encode_control(ConfigRecord{.tenure = tenure_after_loss(last_token)}));
    SLUICE_CHECK(append(std::as_writable_bytes(std::span(tenure)), nullptr));
  }
  group.raft.on_node_gone(catalogue::kNobody);
  return true;
}

}  // namespace

Shard::StepAnswer Shard::on_recovery_step(const wire::ClientMembers& request) {
  const std::vector<NodeId> nodes = serving::nodes_of(request);
  if (is_step(request.change(), RecoveryStep::kRemoveLost)) {
    if (std::ranges::all_of(nodes, [this](NodeId node) { return members_.lost().has(node); }))
      return {};
    return {Errc::kInvalidRequest, "the leader does not refuse these nodes yet"};
  }
  if (NodeId(request.node()) != options_.identity.node ||
      !groups_.is_of_shard(GroupId(request.group())))
    return {Errc::kInvalidRequest, "the request is for another node or thread"};
  if (stopping_) return {Errc::kOverloaded, "it stops"};
  return is_step(request.change(), RecoveryStep::kRefuseLost) ? refuse_lost(nodes)
                                                              : force_voter(request);
}

Shard::StepAnswer Shard::refuse_lost(const std::vector<NodeId>& nodes) {
  if (nodes.empty()) return {};
  for (const NodeId node : nodes) {
    const std::string name = "node " + std::to_string(node.value());
    if (node == kNoNode || node == options_.identity.node)
      return {Errc::kInvalidRequest, name + " cannot be lost"};
    if (node > members_.catalogue()->last_node) return {Errc::kOverloaded, "it knows no " + name};
    if (members_.answers(node, std::nullopt))
      return {Errc::kOverloaded, name + " still answers it: stop that node first"};
  }
  const bool is_done = members_.refuse(nodes);
  for (const NodeId node : nodes) connections_.close_those_of(node);
  if (is_done) return {};
  const int error = members_.lost().error();
  return {Errc::kOverloaded, std::string("it has not stored the list of lost nodes: ") +
                                 (error != 0 ? std::strerror(error) : "its disk is slow")};
}

/// One survivor's word is enough: it refuses this node permanently, so two lost nodes could only
/// acknowledge entries that the cluster never gets.
void Shard::on_declared_lost(NodeId peer) {
  // A new founder with the number of a lost node has no entries, and its directory stays usable.
  if (failed_ || (!takes_part() && !members_.has_left())) return;
  // Without the mark, the next start still stops when it hears the same.
  (void)storage::kDeclaredLost.set(io_, options_.config.data_dir);
  options_.node->admission.request_write();  // which syncs the directory, and so the mark
  fail("node " + std::to_string(peer.value()) +
       " says that this node was declared lost by 'sluice recover --lost'. Start it with an empty "
       "directory and --join or --seeds");
}

Shard::StepAnswer Shard::force_voter(const wire::ClientMembers& request) {
  constexpr Term kForcedTermMax{std::uint64_t{1} << 61};
  const GroupId id(request.group());
  const Term term(request.token());
  if (term < Term(2) || term > kForcedTermMax) return {Errc::kInvalidRequest, "bad term"};
  group::Group* const group = groups_.visit(id);
  if (group == nullptr) {
    if (!request.pinned() || !groups_.is_elsewhere(id)) return {Errc::kUnknownGroup};
    GroupReport& report = groups_.whereabouts().reports[id];
    if (report.leader != kNoNode || report.stamp.term >= term) return {Errc::kFenced};
    // Only a report makes a copy. The forced entry lifts it over its floor.
    report.stamp = {term.prev(), Index(1)};
    report.voters = report.outgoing = {};
    report.learners = {options_.identity.node};
    duties_.copies().on_report(id);
    return {Errc::kOverloaded, "it has not made the empty copy yet"};
  }
  raft::Raft& raft = group->raft;
  if (raft.term() >= term) return {raft.log().last_term() >= term ? Errc::kOk : Errc::kFenced};
  if (raft.leader() != kNoNode) return {Errc::kFenced};
  // It would delete the files that it has set aside, as if a leader had sent their entries.
  if (raft.abstains() || raft.awaits_term_bound()) {
    return {Errc::kInvalidRequest,
            "it has the best log, but doubts it: start it once with --accept-data-loss"};
  }
  const auto next = sole_voter(raft.configuration().configuration, members_, request);
  if (!raft::is_valid(next) || (id == GroupId(0) && next.wish))
    return {Errc::kInvalidRequest, "bad wish"};
  const Index last = raft.log().last_index();
  if (!append_as_operator(groups_, commit_, *group, term, next))
    return {Errc::kOverloaded, "its log takes no entry"};
  Notice notice(Notice::Level::kWarning, "voter_forced",
                "'sluice recover --lost' has made this node the only voter. Entries after " +
                    std::to_string(last.value()) + " are lost, if there were any");
  notice.groups = std::to_string(id.value());
  notice.numbers = {{"last", last.value()}};
  reporter_.tell_now(std::move(notice));
  return {};
}

}  // namespace sluice::shard
