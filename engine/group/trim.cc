// Groups: trims. A trim is a batch in the log, so that it reaches every node. When it commits, each
// node writes down for itself where its log begins, and lets the segments below go.
#include <algorithm>
#include <utility>

#include "engine/group/groups.h"
#include "engine/group/owner.h"

namespace sluice::group {
namespace {
/// Beside the snapshot's bytes: the trim record, and what a chunk adds to each record.
constexpr std::size_t kTrimRecordBytes = 128;

/// A leader that has restarted knows no commit index, and may learn none until a full follower has
/// room for its no-op. Only a trim makes that room, so it may reach to the end of the log then. It
/// stands behind all that it trims, and the follower gives up only what it knows as committed.
Index last_to_trim(const raft::Raft& raft) {
  if (raft.log().has(raft.commit_index(), raft.term())) return raft.commit_index();
  // Not full_node(): it counts a node that is down as one with room.
  const auto is_full = [&](NodeId node) {
    const raft::Progress* const progress = raft.progress(node);
    return progress != nullptr && progress->disk_full();
  };
  const raft::Configuration& members = raft.configuration().configuration;
  const bool waits = std::ranges::any_of(members.voters, is_full) ||
                     std::ranges::any_of(members.outgoing, is_full);
  return waits ? raft.log().last_index() : raft.commit_index();
}
}  // namespace

using segments::RecordKind;

std::optional<PendingTrim> PendingTrim::of(BatchView batch) {
  if (!control_of(batch)) return std::nullopt;
  const auto mark = control_as<SnapshotMark>(batch);
  return PendingTrim{.index = batch.last_index(),
                     .first = trim_target(batch),
                     .config = config_change_of(batch),
                     .is_mark = mark.has_value(),
                     .machine_version = mark ? mark->version : 0,
                     .compaction = control_as<CompactionMark>(batch),
                     .start = control_as<Trim>(batch).value_or(Trim{}).start};
}

Errc Groups::trim_problem(const Group& group, Index first) const {
  // Group 0 has the catalogue.
  if (first == kWholeLog) return group.id == GroupId(0) ? Errc::kInvalidRequest : Errc::kOk;
  if (first > last_to_trim(group.raft).next()) return Errc::kInvalidRequest;
  return first > trim_limit(group) ? Errc::kInvalidRequest : Errc::kOk;
}

Proposed Groups::propose_trim(Group& group, Index first) {
  if (!can_begin_at(group, first)) return {.answer = Proposed::Answer::kLater};
  if (first == kWholeLog) return propose_control(group, DeleteGroup{});
  if (first < group.first_index() || !group.may_have_history())
    return propose_control(group, Trim{first});
  return propose_start(group, start_at(group, entry_start(group.index, first)));
}

Proposed Groups::propose_retention(Group& group, const Retention& retention) {
  const Retention rule = fill_in(retention, Retention::kAsBefore, group.newest_config().retention);
  if (!is_active(kGroupConfig)) return propose_control(group, SetRetention{rule});
  return propose_control(group, ConfigRecord{.retention = rule});
}

Errc Groups::config_problem(const Group& group, const ConfigRecord& record) const {
  // The catalogue takes most of kMembersBytesMax.
  constexpr std::size_t kBesideCatalogueBytes = 112;
  if (!is_active(kGroupConfig)) return Errc::kVersionInactive;
  const Retention rule = record.retention.value_or(Retention{});
  if (record == ConfigRecord{} || record.options || rule.bytes == Retention::kAsBefore ||
      rule.age_ns == Retention::kAsBefore) {
    return Errc::kInvalidRequest;
  }
  StoredConfig after = group.newest_config();
  after.apply(record);
  const std::size_t bytes_max =
      group.id == GroupId(0) ? kBesideCatalogueBytes : kConfigRecordBytesMax;
  if (encode_config(after.record()).size() > bytes_max) return Errc::kTooLarge;
  if (group.is_being_deleted()) return Errc::kOverloaded;
  return group.raft.full_node() != kNoNode || commit_.full() ? Errc::kNoSpace : Errc::kOk;
}

Proposed Groups::propose_config(Group& group, const ConfigRecord& record) {
  const Errc problem = config_problem(group, record);
  if (problem != Errc::kOk) return {.answer = Proposed::Answer::kRefused, .refusal = problem};
  return propose_control(group, record);
}

Proposed Groups::propose_mark(Group& group, std::uint32_t version) {
  if (whereabouts_.is_placed(group))
    return {.answer = Proposed::Answer::kRefused, .refusal = Errc::kElsewhere};
  return propose_control(group, SnapshotMark{std::max(version, version_after(group, kWholeLog))});
}

/// The count mark comes first. Bases store counts.
Proposed Groups::propose_compaction(Group& group, const CompactionMark& mark) {
  if (!group.counts.is_counted()) {
    const Proposed counted = propose_count_mark(group);
    if (counted.answer != Proposed::Answer::kPlaced) return counted;
  }
  return propose_control(group, mark);
}

void Groups::apply_trims(Group& group) {
  while (!group.pending_trims.empty() &&
         group.pending_trims.front().index <= group.raft.commit_index()) {
    const PendingTrim next = group.pending_trims.front();
    group.pending_trims.erase(group.pending_trims.begin());
    if (next.is_mark) {
      state_of(group).marked = true;
      group.state->mark = next.index;
      note_version(group, next.index, next.machine_version);
    }
    if (next.compaction) note_compaction(group, next.index, *next.compaction);
    if (group.state != nullptr) group.state->compaction.changed_at = next.index;
    if (next.config) group.config.apply(*next.config);
    if (!group.deleted) apply_trim(group, next);
  }
  // The trim itself may stand behind entries for which this disk has no room.
  const Index told = std::min(group.raft.leader_begins_at(), group.raft.commit_index().next());
  if (told > group.first_index()) trim(group, told);
  if (group.deleted && !group.awaits_archive) give_up(group);
}

void Groups::apply_trim(Group& group, const PendingTrim& pending) {
  if (pending.first == kWholeLog) return end_log(group);
  if (pending.first >= group.index.first_index()) {
    group.config.start.reset();
  } else if (group.has_history() && pending.start && pending.first > group.start()) {
    group.config.start = pending.start;
  }
  trim(group, pending.first);
}

/// Also what leaders append for themselves later. A member that lacks it is told where the log
/// begins.
void Groups::give_up(Group& group) {
  deleted_.add(group.id);
  note_end(group);
  const Index committed = group.raft.commit_index();
  if (group.index.first_index() > committed) return;
  group.producers = group.producers.empty_copy();
  trim(group, committed.next());
}

/// A backup needs no entry of an offsets group, of a directory of names, or of a scratch group that
/// nobody has taken over.
void Groups::note_end(const Group& group) {
  if (deleted_.end_of(group.id)) return;
  const Index next = group.raft.commit_index().next(), first = group.index.first_index();
  const bool is_of_benchmark = is_scratch(group);
  // The signs of a take-over have gone with the log.
  if (is_of_benchmark && first >= next) return;
  const GroupOwner::Kind owner = owner_of(group, cluster_demand().offsets_group).kind;
  const bool is_needed = !is_of_benchmark && owner != GroupOwner::Kind::kOffsets &&
                         owner != GroupOwner::Kind::kDirectory;
  const Index last = group.data_ends.below(group.index, std::max(first, next)).last_index;
  deleted_.note_end({group.id, is_needed ? last : Index{}});
}

/// False if `first` lies inside a folded run, which is unfolded then. A lost run stays or goes
/// whole.
bool Groups::can_begin_at(const Group& group, Index first) {
  const auto* const entry = group.index.find(first);
  if (entry == nullptr || entry->folded == 0 || entry->first_index == first) return true;
  if (commit_.obstacles().is_lost(*entry)) return true;
  commit_.obstacles().want_unfolded(group.id, *entry);
  return false;
}

void Groups::wake_some_trims() {
  constexpr std::size_t kWokenMax = 64;
  for (std::size_t left = std::min(sleeping_trims_.size(), kWokenMax); left > 0; --left) {
    Group* const group = find(sleeping_trims_.front());
    sleeping_trims_.pop_front();
    if (group == nullptr) continue;
    group->trim_sleeps = false;
    if (group->trim_due != Index{}) set_due(*group);
  }
}

void Groups::trim(Group& group, Index first) {
  first = std::max(first, std::exchange(group.trim_due, Index{}));
  if (group.awaits_archive) return;
  if (first > group.index.first_index()) group.config.start.reset();
  first = delay_trim(group, first);
  if (!can_begin_at(group, first)) {
    group.trim_due = first;
    if (!std::exchange(group.trim_sleeps, true)) sleeping_trims_.push_back(group.id);
    return;
  }
  if (const auto* entry = group.index.find(first)) {
    // The rest of the trim is due again when a repair has shortened the gap.
    if (entry->is_gap() && entry->first_index < first) group.trim_due = first;
    first = entry->first_index;
  }
  if (std::max(first, group.first_index()) <= group.index.first_index()) return;
  if (!group.deleted && waits_for_archive(group)) {
    first = holds_of(group).hide_below(group.index, first);
    first = std::min(first, first_unarchived(group));
  } else if (!group.deleted && group.holds != nullptr) {
    first = group.holds->hide_below(group.index, first);
  }
  if (first <= group.index.first_index() || remove_below(group, first)) return;
  group.trim_due = std::max(group.trim_due, first);
  set_due(group);
}

bool Groups::remove_below(Group& group, Index first) {
  group.producers.forget_committed(group.raft.commit_index());
  const auto snapshot = snapshot_below(group, first);
  if (commit_.make_room(snapshot.size() + kTrimRecordBytes) != storage::GroupCommit::Room::kYes)
    return false;
  wants_erasure_ |= is_compacted(group) || compacted_from(group, first.prev()) != Index{};
  std::vector<segments::GroupIndex::Entry> dropped;
  dropped.reserve(group.index.position_of(first).value_or(group.index.batch_count()));
  group.data_ends.trim_to(group.index, first);
  group.counts.trim_to(first);
  group.producers.trim_to(first);
  group.raft.trim_to(first);
  group.index.trim_to(first,
                      [&](const segments::GroupIndex::Entry& entry) { dropped.push_back(entry); });
  append_trim_records(group, snapshot);
  for (const auto& entry : dropped) {
    commit_.log().release(group.id, entry);
    if (group.holds != nullptr) group.holds->on_removed(entry);
  }
  return true;
}

segments::TrimPoint point_before(const Group& group, Index first) {
  const auto* const last = group.index.find(first.prev());
  if (last == nullptr) return group.index.start();
  return {last->last_index(), last->term, last->header_checksum};
}

std::size_t snapshot_bytes_max(const segments::Options& options) {
  return options.chunk_bytes_max - 2 * segments::kBlockBytes - kTrimRecordBytes;
}

/// Chunks can be larger than the node's limit, for stored batches. An older program with the same
/// limit could not write such a record again.
static std::size_t own_snapshot_bytes_max(const segments::Options& options,
                                          const BatchLimit& limit) {
  return std::min<std::size_t>(snapshot_bytes_max(options),
                               segments::round_up_to_block(limit.own_bytes()) - kTrimRecordBytes);
}

std::vector<std::byte> Groups::snapshot_below(const Group& group, Index first) const {
  const std::size_t bytes_max = own_snapshot_bytes_max(commit_.log().options(), batch_limit_);
  return encode_remembered(members_below(group, first), group.producers, first,
                           group.data_ends.below(group.index, first), bytes_max);
}

Membership committed_members(const Group& group) {
  // Until the archive has the log, a node must find the deletion in it, behind the last entry.
  Membership members{.config = group.config, .deleted = group.deleted && !group.awaits_archive};
  members.has_state = group.state != nullptr && group.state->marked;
  members.machine_version = version_after(group, group.index.start().prev_index);
  members.compacted_from = compacted_from(group, group.index.start().prev_index);
  const raft::ConfigurationAt& configuration = group.raft.committed_configuration();
  const Index committed = group.raft.commit_index();
  members.without_data = group.counts.without_data_below(group.index.first_index(), committed);
  const bool changed = configuration.index != Index{} && configuration.index <= committed;
  if (changed) members.configuration = configuration.configuration;
  for (const CatalogueAt& each : group.catalogues) {
    if (each.index <= committed) members.catalogue = each.catalogue;
  }
  return members;
}

Membership members_below(const Group& group, Index first) {
  Membership members = committed_members(group);
  members.machine_version = version_after(group, first.prev());
  members.compacted_from = compacted_from(group, first.prev());
  members.without_data = group.counts.without_data_below(first, group.raft.commit_index());
  return members;
}

bool Groups::rewrite_trim(Group& group) {
  const auto snapshot = snapshot_below(group, group.index.first_index());
  if (commit_.make_room(snapshot.size() + kTrimRecordBytes) != storage::GroupCommit::Room::kYes) {
    return false;
  }
  append_trim_records(group, snapshot);
  return true;
}

bool Groups::void_log(Group& group) {
  const auto snapshot = snapshot_below(group, group.index.first_index());
  if (commit_.make_room(snapshot.size() + kTrimRecordBytes) != storage::GroupCommit::Room::kYes) {
    return false;
  }
  append_trim_records(group, snapshot, RecordKind::kLogStart);
  commit_.log().cuts_again(Epoch(1));
  return true;
}

void Groups::append_trim_records(Group& group, std::span<const std::byte> snapshot,
                                 RecordKind kind) {
  // Both in one chunk: a trim without the snapshot would let retries of trimmed entries land twice.
  auto old = std::move(group.producers_at);
  group.producers_at.clear();
  if (!snapshot.empty()) {
    group.producers_at.push_back(commit_.append_producers(group.id, snapshot));
  }
  const segments::TrimPoint& start = group.index.start();
  replace(group.trim_at,
          kind == RecordKind::kTrim ? commit_.append_trim(group.id, start)
                                    : commit_.append_log_start(group.id, start),
          RecordKind::kTrim);
  for (const auto& at : old) commit_.log().release(at, RecordKind::kProducers);
}

// --- a leader's log that begins behind what this node needs next ---------------------------------

Result<Groups::LogStart> Groups::read_log_start(
    const Group& group, const segments::TrimPoint& point, std::span<const std::byte> remembered,
    std::span<const std::vector<std::byte>> producers) const {
  LogStart start{.point = point,
                 .members = {},
                 .producers = group.producers.empty_copy(),
                 .data_end = {point.prev_index, point.prev_term},
                 .snapshot = {}};
  auto found = decode_remembered(remembered, start.producers);
  if (!found) return fail(found.error());
  start.members = std::move(found->members);
  if (found->data_end) start.data_end = *found->data_end;
  if (!producers.empty()) start.producers = group.producers.empty_copy();
  for (const std::vector<std::byte>& part : producers) {
    if (const auto read = start.producers.restore(part); !read) return fail(read.error());
  }
  start.snapshot =
      encode_remembered(start.members, start.producers, point.prev_index.next(), start.data_end,
                        own_snapshot_bytes_max(commit_.log().options(), batch_limit_));
  return start;
}

storage::GroupCommit::Room Groups::make_room_for(const LogStart& start) {
  return commit_.make_room(start.snapshot.size() + kTrimRecordBytes);
}

/// After a crash before the records are durable the old log is there again; nothing of the new one
/// was acknowledged then.
void Groups::begin_log(Group& group, LogStart start) {
  const segments::GroupIndex dropped =
      std::exchange(group.index, segments::GroupIndex(start.point));
  group.producers = std::move(start.producers);
  group.data_ends = DataEnds(start.data_end);
  group.counts = DataCounts(start.point.prev_index, start.members.without_data, start.data_end);
  group.deleted |= start.members.deleted;
  group.awaits_archive &= !start.members.deleted;
  group.config = std::move(start.members.config);
  if (start.members.has_state) state_of(group).marked = true;
  wants_erasure_ |= may_be_compacted(group) || start.members.compacted_from != Index{};
  reset_compaction(group, start.members.compacted_from);
  group.pending_trims.clear();
  if (group.state != nullptr) group.state->versions.clear();
  note_version(group, Index{}, start.members.machine_version);
  group.catalogues.clear();
  if (start.members.catalogue != nullptr) {
    group.catalogues.push_back({start.point.prev_index, std::move(start.members.catalogue)});
  }
  group.trim_due = Index{};
  group.holds.reset();
  append_trim_records(group, start.snapshot, RecordKind::kLogStart);
  for (std::size_t i = 0; i < dropped.batch_count(); ++i) {
    const segments::GroupIndex::Entry& entry = dropped.batch(i);
    if (entry.last_index() > start.point.prev_index) {
      commit_.log().release_cut(group.id, entry);
    } else {
      commit_.log().release(group.id, entry);
    }
  }
  Pending pending;
  pending.seq = group.trim_at.seq;
  note_members_in(group, pending.seq);
  pending.group = &group;
  pending.last_index = start.point.prev_index;
  pending.term = start.point.prev_term;
  pending_.push_back(pending);
  mark_dirty(group);
}

}  // namespace sluice::group
