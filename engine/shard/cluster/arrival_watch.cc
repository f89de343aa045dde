#include "engine/shard/cluster/arrival_watch.h"

#include <algorithm>

#include "engine/storage/founder_mark.h"

namespace sluice::shard {

using placement::Prospect;

bool lacks_committed(const group::Group& group) {
  const raft::Raft& raft = group.raft;
  if (!raft.log().has(raft.commit_index(), raft.term())) return true;
  return raft.role() != raft::Role::kLeader && raft.commit_index() < group.leader_commit;
}

void ArrivalWatch::tick() {
  constexpr std::uint64_t kLookNs = 200'000'000, kPatienceNs = 15'000'000'000;
  VitalsBoard& board = options_.node->vitals;
  const std::uint64_t now_ns = io_.now_ns();
  look_for_successor();
  if (!knows_successors_) {
    const group::Group& first = *groups_.all().front();
    knows_successors_ = first.raft.is_available() && !lacks_committed(first);
  }
  if (!board.is_new() || now_ns < next_ns_) return;
  const std::uint64_t pause_ns = groups_.pause_of_scan_ns(kLookNs);
  next_ns_ = now_ns + pause_ns;
  const Prospect now = prospect();
  awaited_ns_ = now == Prospect::kAwaited ? awaited_ns_ + pause_ns : 0;
  // After replace-after, the cluster replaces absent nodes whether or not this one waits.
  const Config& config = options_.config;
  const std::uint64_t patience_ns =
      kPatienceNs + (config.auto_membership != 0 ? config.replace_after_ns : 0);
  board.set_arrived(options_.shard, now == Prospect::kSettled || awaited_ns_ >= patience_ns);
  if (options_.shard != ShardId(0) || !board.have_all_arrived()) return;
  storage::kNew.remove(io_, config.data_dir);
  board.set_new(false);
}

/// Only until the node has the newest catalogue, because a node that serves must stay ready.
void ArrivalWatch::look_for_successor() {
  if (knows_successors_ || !placement::has_successor(*members_.catalogue(), options_.identity.node))
    return;
  options_.node->vitals.set_new(true);
  knows_successors_ = true;
}

/// False while the cluster can change nothing for this node. That time must not use up its
/// patience: all other nodes are ready as soon as it ends.
bool ArrivalWatch::can_act() const {
  return fitness_.works_with_majority() &&
         (options_.shard != ShardId(0) || groups_.all().front()->raft.leader() != kNoNode);
}

Prospect ArrivalWatch::prospect() {
  if (!can_act()) return Prospect::kUnderWay;
  const wire::DiskSpace disk = members_.disk_space();
  const auto vitals = [&](NodeId node) {
    Vitals known = fitness_.of(node);
    if (node != options_.identity.node) return known;
    known.disk_bytes = disk.size_bytes();
    known.room_bytes = disk.free_bytes();
    return known;
  };
  const catalogue::Catalogue& members = *members_.catalogue();
  const placement::ArrivalJudge judge(members, vitals, options_.config.auto_membership != 0);
  Prospect worst = groups_.made_below() < members.groups ? Prospect::kAwaited : Prospect::kSettled;
  const auto add = [&](Prospect one) { worst = std::max(worst, one); };
  const auto& reports = groups_.whereabouts().reports;
  for (const auto& [id, report] : reports) {
    if (groups_.is_deleted(id)) continue;
    if (report.is_placed()) {
      add(judge.of(report));
    } else if (groups_.find(id) == nullptr) {
      add(Prospect::kAwaited);
    }
  }
  bool lacks_entries = false, lacks_leader = false;
  for (const auto& group : groups_.all()) {
    const auto report = reports.find(group->id);
    if (group->deleted || (report != reports.end() && report->second.is_placed())) continue;
    const raft::Raft& raft = group->raft;
    const bool is_led = raft.is_available();
    lacks_leader |= !is_led;
    lacks_entries |= is_led && lacks_committed(*group);
    add(judge.of(raft.committed_configuration().configuration, is_led));
    if (raft.configuration().index != raft.committed_configuration().index)
      add(judge.of(raft.configuration().configuration, is_led));
  }
  has_caught_up_ |= !lacks_entries && !lacks_leader;
  // Until then, its logs name the voters of an earlier time.
  return lacks_entries && !has_caught_up_ ? Prospect::kUnderWay : worst;
}

}  // namespace sluice::shard
