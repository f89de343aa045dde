#include "engine/state/compactions.h"

#include <algorithm>

namespace sluice::state {
namespace {

void end_compaction(CompactionPort& port, Errc why) {
  port.cancelled = true;
  port.end_with(why);
}

void show_elsewhere(CompactionPort& port, const GroupReport& report) {
  const std::lock_guard lock(port.mutex);
  port.is_pass_asked = false;
  port.status = {
      .passes = port.status.passes, .problem = {}, .view = serving::view_of(port.group, report)};
}

}  // namespace

void Compactions::tick() {
  std::erase_if(arriving_, [this](const auto& port) { return admit(port); });
  give_turns();
  for (auto& [id, driver] : drivers_) driver.tick();
  std::erase_if(drivers_, [this](const auto& each) {
    if (!each.second.is_over()) return false;
    if (auto port = each.second.port_to_keep()) arriving_.push_back(std::move(port));
    return true;
  });
  for (auto& [id, snapshots] : all_) {
    group::Group& group = snapshots.group;
    if (group.deleted) continue;
    const bool is_compacted = group::is_compacted(group);
    if (!group.state->has_replica) {
      const auto driver = is_compacted ? drivers_.find(id) : drivers_.end();
      snapshots.needs.fetches = driver == drivers_.end() || !driver->second.makes_bases();
    }
    if (!is_compacted || group.raft.role() != raft::Role::kLeader) continue;
    trim(group);
    if (group::lacks_base(group)) hand_over(snapshots);
  }
  find_lost_bases();
}

/// A pass frees the log only up to its mark, so a mark must not get old in the queue. And a shared
/// segment goes only with its last group, so the oldest bases come first.
void Compactions::give_turns() {
  constexpr std::size_t kGroupsPerTurn =
      8;  // with many groups, each step waits longer for its tick
  std::vector<std::pair<std::uint64_t, GroupId>> waiting;
  log_bytes_ = 0;
  for (const auto& [id, driver] : drivers_) {
    if (const auto since_ns = driver.waits_since_ns()) waiting.emplace_back(*since_ns, id);
    log_bytes_ += driver.log_bytes();
  }
  if (waiting.empty()) log_bytes_ = 0;
  std::ranges::sort(waiting);
  const std::size_t turns = context_.config.compaction_threads +
                            std::max<std::size_t>(1, drivers_.size() / kGroupsPerTurn);
  waiting.resize(std::min(waiting.size(), turns));
  for (const auto& [since_ns, id] : waiting) drivers_.at(id).give_turn();
}

/// A file that is gone, or set aside for its header, is not there to be marked as damaged.
void Compactions::find_lost_bases() {
  constexpr std::uint64_t kTimeoutsForOffers = 6;
  const std::uint64_t now_ns = context_.io.now_ns();
  const std::map<GroupId, Loss> before = std::exchange(losses_, {});
  for (const auto& [id, snapshots] : all_) {
    if (snapshots.group.deleted || !group::lacks_base(snapshots.group)) continue;
    const bool has_file = snapshots.stored.lower_bound(snapshots.group.first_index().prev()) !=
                          snapshots.stored.end();
    if (has_file || snapshots.has_other_source()) continue;
    Loss& loss = losses_[id] = before.contains(id) ? before.at(id) : Loss{now_ns};
    if (now_ns - loss.since_ns < kTimeoutsForOffers * context_.election_ns()) continue;
    if (std::exchange(loss.is_reported, true)) continue;
    context_.tell(Notice::Level::kError, "snapshot_damaged", id,
                  "the base of this compacted log is missing in " + snapshots.paths.directory() +
                      ", and no node offers one. Start the other nodes, or restore a backup");
  }
}

/// False: the port has to wait for its group, or for the end of its predecessor.
bool Compactions::admit(const std::shared_ptr<CompactionPort>& port) {
  if (port->closed) return true;
  if (context_.groups.is_deleted(port->group)) {
    end_compaction(*port, Errc::kUnknownGroup);
    return true;
  }
  if (context_.groups.is_elsewhere(port->group)) {
    show_elsewhere(*port, context_.groups.whereabouts().report_of(port->group));
    return false;
  }
  group::Group* const group = context_.groups.find(port->group);
  if (group == nullptr || serves(group->id)) return false;
  GroupSnapshots& snapshots = all_.try_emplace(group->id, context_, *group).first->second;
  drivers_.try_emplace(group->id, context_, to_leader_, snapshots, port, counters_);
  return true;
}

/// A mark that is not committed yet may end the compaction, and make these bases void.
void Compactions::trim(group::Group& group) {
  const Index first = group::trim_limit(group);
  if (!group.pending_trims.empty() || first <= group::first_after_trims(group)) return;
  to_leader_.send(group, wire::WishKind::Trim, first);
}

void Compactions::hand_over(GroupSnapshots& snapshots) {
  group::Group& group = snapshots.group;
  if (!snapshots.is_known() || snapshots.usable() != nullptr) return;  // it counts in a moment
  if (context_.io.now_ns() < snapshots.hand_over_after_ns || !serving::view_of(group).leads) return;
  for (const auto& [node, offer] : snapshots.offers) {
    // A node without the group's listener would give the leadership back.
    if (context_.groups.claims().shuns(node, group)) continue;
    if (index_of(offer.snapshot) < group.first_index().prev()) continue;
    if (!group.raft.transfer_leadership(node)) continue;
    context_.groups.mark_dirty(group);
    // Appends wait during a transfer, also during one that fails.
    snapshots.hand_over_after_ns = context_.io.now_ns() + 4 * context_.election_ns();
    return;
  }
}

void Compactions::read(Figures& figures) const {
  std::uint64_t compacted = 0, bytes = 0, missing = 0, failing = 0;
  for (const group::Group* const group : context_.groups.activity().in_use()) {
    if (group->state == nullptr || group->deleted || !group::is_compacted(*group)) continue;
    ++compacted;
    missing += group::lacks_base(*group);
    if (const group::Base* const base = group::base_of(*group)) bytes += base->size_bytes;
  }
  for (const auto& [id, driver] : drivers_) failing += driver.is_failing();
  for (const auto& [id, loss] : losses_) figures.add(Figure::kSnapshotsDamaged, loss.is_reported);
  figures.add(Figure::kGroupsCompacted, compacted);
  figures.add(Figure::kBaseBytes, bytes);
  figures.add(Figure::kBasesMissing, missing);
  figures.add(Figure::kCompactionsFailing, failing);
  figures.add(Figure::kCompactions, counters_.passes);
  figures.add(Figure::kCompactionBytes, counters_.bytes);
}

void Compactions::end() {
  for (const auto& port : arriving_) end_compaction(*port, Errc::kShuttingDown);
  for (const auto& [id, driver] : drivers_) end_compaction(driver.port(), Errc::kShuttingDown);
}

}  // namespace sluice::state
