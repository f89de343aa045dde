#include "engine/group/groups.h"

#include <algorithm>
#include <array>
#include <utility>

#include "engine/group/tenure.h"
#include "engine/group/writer_rules.h"
#include "wire/check.h"
#include "wire/data_count.h"

namespace sluice::group {
namespace {
constexpr std::size_t kHardStateRecordBytes = 64;  // at most, with all that a chunk adds
constexpr std::size_t kSmallBatchBytes = 256;      // of most batches that this node builds itself

}  // namespace

using segments::RecordKind;
using Use = storage::GroupCommit::Use;

void Groups::add(std::unique_ptr<Group> group) {
  group->raft.allow_rest();
  tally_.add(*group);
  group->position = static_cast<std::uint32_t>(groups_.size());
  begin_activity(*group);
  has_gaps_ |= group->id.value() / shards_ != group->position;
  made_below_ = group->id.value() + shards_;
  ids_.push_back(group->id);
  groups_.push_back(std::move(group));
}

Group& Groups::insert(std::unique_ptr<Group> group) {
  group->raft.allow_rest();
  tally_.add(*group);
  const auto position = std::ranges::lower_bound(ids_, group->id) - ids_.begin();
  ids_.insert(ids_.begin() + position, group->id);
  Group& added = **groups_.insert(groups_.begin() + position, std::move(group));
  for (auto i = static_cast<std::uint32_t>(position); i < groups_.size(); ++i)
    groups_[i]->position = i;
  has_gaps_ = true;
  begin_activity(added);
  return added;
}

/// A node that was away can get very many groups at once. Most of them wait for the cursor.
void Groups::begin_activity(Group& group) {
  const bool waits = activity_.visited_count() >= 2 * idle_from_ && are_many();
  activity_.add(group, waits ? Tier::kIdle : are_many() ? Tier::kVisited : Tier::kInUse);
  if (!waits) note_awake(group);
}

void Groups::wake_all() {
  activity_.for_each_active([this](Group& group) { note_awake(group); });
  activity_.add_news();
}

bool Groups::is_elsewhere(GroupId id) {
  if (id.value() >= made_below_ || !is_of_shard(id) || is_deleted(id)) return false;
  const Group* const group = find(id);
  return group == nullptr || (group->is_hidden && !group->deleted);
}

Group* Groups::find(GroupId id) {
  if (has_gaps_) return find_between_gaps(id);
  if (id.value() % shards_ != shard_.value()) return nullptr;
  const std::size_t position = id.value() / shards_;
  return position < groups_.size() ? groups_[position].get() : nullptr;
}

bool Groups::awaits_leader(Group& group) {
  use(group);
  return awaits_successor(group);
}

bool Groups::awaits_successor(Group& group) {
  if (!group.raft.between_leaders()) return false;
  group.leader_awaited = true;
  mark_dirty(group);
  return true;
}

Proposed Groups::propose(Group& group, std::span<std::byte> batch_bytes, std::uint64_t stamp_ns,
                         bool is_own) {
  using Answer = Proposed::Answer;
  activity_.visit(group);
  if (awaits_successor(group)) return {.answer = Answer::kLater};
  const BatchView batch = BatchView::trusted(batch_bytes);
  // A client that comes within the moment of the election need not be sent away.
  if (group.raft.noop_due() && batch.kind() != BatchKind::kNoop) propose_noop(group);
  // Raft is asked last: a place that it gave must be filled.
  const bool from_client =
      batch.kind() == BatchKind::kData || (batch.producer() != kNoProducer && !is_own);
  if (from_client && batch_bytes.size() > batch_limit_.bytes()) {
    return {.answer = Answer::kRefused, .refusal = Errc::kTooLarge};
  }
  // Without room on a majority the entry would wait for as long as the disks are full.
  Use use = from_client ? Use::kClients : Use::kOwn;
  if (from_client && (group.raft.full_node() != kNoNode || commit_.full())) [[unlikely]] {
    if (!reserve_.admits(group, batch))
      return {.answer = Answer::kRefused, .refusal = Errc::kNoSpace};
    use = Use::kSmall;
  }
  StateFacts* const payer = batch.kind() == BatchKind::kData ? group.state.get() : nullptr;
  if (payer != nullptr && payer->credit_bytes <= 0 && !is_small_write(group, batch)) [[unlikely]]
    return {.answer = Answer::kRefused, .refusal = Errc::kNoSpace};
  switch (commit_.make_room(batch_bytes.size(), use)) {
    case storage::GroupCommit::Room::kYes:
      break;
    case storage::GroupCommit::Room::kLater:
      return {.answer = Answer::kLater};
    case storage::GroupCommit::Room::kNoSpace:
      return {.answer = Answer::kRefused, .refusal = Errc::kNoSpace};
  }
  const Result<raft::Proposal> place = [&]() -> Result<raft::Proposal> {
    if (batch.kind() == BatchKind::kNoop && group.raft.noop_due()) {
      ++counters_.elections_won;
      return group.raft.propose_noop(batch_bytes.size());
    }
    if (batch.kind() == BatchKind::kConfiguration) {
      return group.raft.propose_configuration(batch_bytes.size());
    }
    return group.raft.propose(batch.entry_count(), batch_bytes.size());
  }();
  if (!place) return {.answer = Answer::kRefused, .refusal = place.error()};
  if (stamp_ns == 0) stamp_ns = io_.boot_ns() + stamp_offset_ns_;
  seal_batch(batch_bytes, {place->term, place->first_index, group.index.last_checksum(), stamp_ns});
  append(group, batch);
  if (payer != nullptr) {
    payer->credit_bytes -= static_cast<std::int64_t>(batch_bytes.size());
    payer->writers_wait |= payer->credit_bytes <= 0 && !is_small_write(group, batch);
  }
  if (use == Use::kSmall) [[unlikely]]
    reserve_.on_placed(group, batch);
  return {.answer = Answer::kPlaced, .place = *place};
}

storage::GroupCommit::Room Groups::make_room_in_reserve(const Group& group, BatchView batch) {
  if (!is_small_write(group, batch)) return storage::GroupCommit::Room::kNoSpace;
  return commit_.make_room(batch.size_bytes(), Use::kSmallFollowing);
}

Proposed Groups::propose_entry(Group& group, BatchKind kind, std::span<const std::byte> entry,
                               Sequence sequence) {
  const std::size_t size = BatchBuilder::size_for(entry.size());
  alignas(8) std::array<std::byte, kSmallBatchBytes> small{};
  std::vector<std::uint64_t> large;
  std::span<std::byte> buffer = small;
  if (size > small.size()) {
    large.resize(size / sizeof(std::uint64_t));
    buffer = std::as_writable_bytes(std::span(large));
  }
  BatchBuilder builder(buffer, {.cluster = commit_.log().options().cluster,
                                .group = group.id,
                                .kind = kind,
                                .first_sequence = sequence});
  SLUICE_CHECK(builder.append(entry));
  const BatchView batch = builder.finish();
  return propose(group, buffer.first(batch.size_bytes()));
}

Proposed Groups::propose_control(Group& group, const Control& control) {
  if (group.raft.noop_due()) propose_noop(group);
  const ControlEntry entry = encode_control(control);
  return propose_entry(group, entry.kind, entry.bytes, entry.first_sequence);
}

void Groups::propose_noop(Group& group) {
  ControlEntry entry{.kind = BatchKind::kNoop};
  if ((accepts_loss_ || group.raft.may_have_lost_entries()) && !group.is_being_deleted()) {
    // Often nothing is lost, so the owner keeps the log.
    if (TenureRecord tenure = tenure_record(group); tenure.last_token != 0) {
      tenure.last_token += kLostTokensMax;
      entry = encode_control(ConfigRecord{.tenure = std::move(tenure)});
    }
  }
  (void)propose_entry(group, entry.kind, entry.bytes, entry.first_sequence);
}

void Groups::propose_closing(Group& group) {
  WriterEpoch closing(commit_.log().options().cluster, group.id, *group.producers.open_writer(),
                      kNoWriter);
  (void)propose(group, closing.bytes(), /*stamp_ns=*/0, /*is_own=*/true);
}

Proposed Groups::propose_count_mark(Group& group) {
  const std::uint64_t count = group.counts.before(group.index.last_index().next());
  return propose_entry(group, BatchKind::kNoop, std::as_bytes(std::span(&count, 1)),
                       kCountMarkSequence);
}

void Groups::propose_configuration(Group& group) {
  (void)propose_entry(group, BatchKind::kConfiguration, encode(*group.raft.configuration_due()));
}

Proposed Groups::propose_catalogue(Group& group, const catalogue::Catalogue& catalogue) {
  return propose_entry(group, BatchKind::kCatalogue, catalogue::encode(catalogue));
}

std::shared_ptr<const catalogue::Catalogue> Groups::settle_catalogues(Group& group) {
  auto& all = group.catalogues;
  const Index committed = group.raft.commit_index();
  while (all.size() > 1 && all[1].index <= committed) all.erase(all.begin());
  return all.empty() || all.front().index > committed ? nullptr : all.front().catalogue;
}

void Groups::append(Group& group, BatchView batch) {
  SLUICE_CHECK(group.index.continues(batch));
  const auto placed = commit_.append_batch(batch);
  for (const auto& cut : truncated_) commit_.log().release_cut(group.id, cut);
  truncated_.clear();
  group.index.append(batch, placed.location);
  group.producers.add(batch, group.raft.commit_index());
  if (batch.kind() == BatchKind::kData) {
    batch_limit_.note_batch(batch.size_bytes());
    activity_.use(group);
  } else {
    group.counts.add(batch);
    if (auto control = PendingTrim::of(batch)) group.pending_trims.push_back(std::move(*control));
    if (batch.kind() == BatchKind::kConfiguration || group.is_hidden)
      note_members_in(group, placed.location.seq);
  }
  ++counters_.batches_appended;
  counters_.entries_appended += batch.entry_count();

  const bool same = !pending_.empty() && pending_.back().group == &group &&
                    pending_.back().seq == placed.location.seq;
  if (!same) {
    Pending pending;
    pending.seq = placed.location.seq;
    pending.group = &group;
    pending_.push_back(pending);
  }
  pending_.back().last_index = batch.last_index();
  pending_.back().term = batch.term();
  if (batch.kind() == BatchKind::kCatalogue) {
    auto catalogue = catalogue::decode(*batch.begin());
    SLUICE_CHECK(catalogue.has_value());  // this node made it, or PeerRequests looked at it
    group.catalogues.push_back(
        {batch.last_index(), std::make_shared<const catalogue::Catalogue>(std::move(*catalogue))});
  }
  if (batch.kind() != BatchKind::kData || group.raft.role() == raft::Role::kLeader) {
    mark_dirty(group);
  }
}

/// The old voters drop their copies when a configuration is committed. So under a weak fsync policy
/// too, it counts only when it is durable, and with it all entries before it. A new copy reaches
/// its floor with a configuration, a no-op or the start of a log, and must not fall below it again.
void Groups::note_members_in(Group& group, ChunkSeq seq) {
  if (group.raft.is_below_floor()) return;
  group.is_hidden = false;
  if (group.raft.configuration().configuration.wish) barriers_.push_back(seq);
}

void Groups::truncate(Group& group, Index from) {
  // The old batches are released with the one that replaces them (append()): until that one is
  // written, a recovery needs them to find the end of the log.
  group.index.truncate_from(
      from, [&](const segments::GroupIndex::Entry& entry) { truncated_.push_back(entry); });
  group.producers.truncate_from(from);
  group.counts.truncate_from(from);
  std::erase_if(group.pending_trims, [&](const PendingTrim& t) { return t.index >= from; });
  std::erase_if(group.catalogues, [&](const CatalogueAt& c) { return c.index >= from; });
}

void Groups::replace(segments::Location& at, const segments::Location& by, RecordKind kind) {
  if (at.seq != ChunkSeq{}) commit_.log().release(at, kind);
  at = by;
}

void Groups::set_due(Group& group) {
  if (group.due) return;
  group.due = true;
  due_.push_back(&group);
}

void Groups::do_due_work() {
  for (std::size_t left = due_.size(); left > 0; --left) {
    Group& group = *due_.front();
    due_.pop_front();
    group.due = false;
    write_hard_state(group);
    if (group.trim_due != Index{}) trim(group, group.trim_due);
  }
}

void Groups::write_hard_state(Group& group) {
  if (!group.hard_state_due) return;
  if (commit_.make_room(kHardStateRecordBytes) != storage::GroupCommit::Room::kYes) {
    set_due(group);
    return;
  }
  const auto& state = group.raft.hard_state();
  replace(group.hard_state_at, commit_.append_hard_state(group.id, state.term, state.vote),
          RecordKind::kHardState);
  group.hard_state_due = false;

  pending_states_.push_back({group.hard_state_at.seq, &group, state});
}

void Groups::move_old_states() {
  const auto blocked = commit_.log().blocked_by_states();
  if (!blocked) return;
  (void)move_states(
      [&](const segments::Location& at) { return at.seq != ChunkSeq{} && at.epoch <= *blocked; });
}

bool Groups::move_states(const std::function<bool(const segments::Location&)>& moves) {
  for (const auto& entry : groups_) {
    Group& group = *entry;
    if (moves(group.hard_state_at)) {
      group.hard_state_due = true;
      write_hard_state(group);
      if (group.hard_state_due) return false;
    }
    const bool trim_moves = moves(group.trim_at) || std::ranges::any_of(group.producers_at, moves);
    if (trim_moves && !rewrite_trim(group)) return false;
  }
  return deleted_.move_records(moves);
}

/// A base can lack values that the entries up to its mark replace. So a mark is committed only when
/// a majority has it on disk (engine/compaction/DESIGN.md).
void Groups::tell_written(const Pending& pending) {
  Group& group = *pending.group;
  const auto wants_base = [](const PendingTrim& each) {
    return each.compaction && each.compaction->wants_base;
  };
  if (cluster_demand_.covers(group) || std::ranges::any_of(group.pending_trims, wants_base) ||
      !group.raft.on_written(pending.last_index, pending.term)) {
    group.awaits_disk = true;
    unsynced_.push_back(pending);
  } else if (std::exchange(group.awaits_disk, false)) {
    // Raft needs its facts in the order of the writes.
    unsynced_.erase_if([&](const Pending& earlier) { return earlier.group == &group; });
  }
}

void Groups::on_chunks_stable(ChunkSeq stable, ChunkSeq durable) {
  while (!barriers_.empty() && barriers_.front() <= durable) barriers_.pop_front();
  if (!barriers_.empty() && barriers_.front() <= stable) [[unlikely]] {
    stable = barriers_.front().prev();
    commit_.sync_written();
  }
  while (!pending_states_.empty() && pending_states_.front().seq <= durable) {
    const PendingState pending = pending_states_.front();
    pending_states_.pop_front();
    pending.group->raft.on_hard_state_durable(pending.state);
    mark_dirty(*pending.group);
  }
  while (!unsynced_.empty() && unsynced_.front().seq <= durable) {
    const Pending synced = unsynced_.front();
    unsynced_.pop_front();
    synced.group->raft.on_durable(synced.last_index, synced.term);
    mark_dirty_if_news(*synced.group);
  }
  while (!pending_.empty() && pending_.front().seq <= stable) {
    if (are_cold()) {
      fetch_ahead(0, pending_.size(), [this](std::size_t at) { return pending_[at].group; });
    }
    const Pending pending = pending_.front();
    pending_.pop_front();
    if (pending.seq <= durable) {
      pending.group->raft.on_durable(pending.last_index, pending.term);
    } else {
      tell_written(pending);
    }
    mark_dirty_if_news(*pending.group);
    visit_while_warm();
  }
  if (!unsynced_.empty()) commit_.sync_written();
}

}  // namespace sluice::group
