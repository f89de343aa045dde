// Groups: what stays until the archive has it, and what leaves the disk once it has (README.md,
// "The archive").
#include <algorithm>
#include <utility>

#include "engine/group/groups.h"
#include "engine/group/owner.h"
#include "engine/group/owner_rules.h"
#include "wire/gaps.h"
#include "wire/log_start.h"
#include "wire/scratch_rule.h"

namespace sluice::group {

bool Groups::is_scratch(const Group& group) const {
  const ConfigRecord config = committed_config(group, cluster_demand_.offsets_group);
  return has_scratch_marks(*config.owner, *config.retention, *config.options) &&
         group.name().empty() && !deleted_.has_name(group.id);
}

bool Groups::waits_for_archive(const Group& group) const {
  return archive_.holds_back(stamp_ns()) &&
         group.config.owner.kind != GroupOwner::Kind::kDirectory && !is_scratch(group);
}

Index Groups::first_unarchived(const Group& group) {
  auto end = archive_.get() != nullptr ? archive_.get()->end_of(group.id) : std::nullopt;
  // A full follower does not reach that end before it has freed something.
  if (const Index next = group.raft.commit_index().next();
      end && end->prev_index >= next && commit_.full() && next > group.index.first_index())
    end = archive_.confirmed_end(group.id, point_before(group, entry_start(group.index, next)));
  const auto* const entry = end ? group.index.find(end->prev_index) : nullptr;
  if (entry == nullptr || end->prev_index > group.raft.commit_index()) return {};
  if (entry->last_index() != end->prev_index) {
    if (entry->folded != 0 && !commit_.obstacles().is_lost(*entry))
      commit_.obstacles().want_unfolded(group.id, *entry);
    return {};
  }
  // After a loss of entries, the archive can have others at these indexes.
  return entry->header_checksum == end->prev_checksum ? end->prev_index.next() : Index{};
}

void Groups::end_log(Group& group) {
  group.deleted = true;
  if (!waits_for_archive(group)) return;
  note_end(group);
  if (deleted_.end_of(group.id) == Index{}) return;  // it has nothing to upload
  group.awaits_archive = true;
  awaiting_archive_.insert(group.id);
  deleted_.announce(group.id);
}

void Groups::review_deletions() {
  const bool holds_back = archive_.holds_back(stamp_ns());
  std::erase_if(awaiting_archive_, [&](GroupId id) {
    Group* const group = find(id);
    if (group == nullptr || !group->awaits_archive) return true;
    if (holds_back && (archive_.get() == nullptr || !archive_.get()->has_deletion(id)))
      return false;
    group->awaits_archive = false;
    mark_dirty(*group);
    return true;
  });
}

HistoryStart Groups::start_at(const Group& group, Index first) const {
  const segments::TrimPoint point = point_before(group, first);
  const DataEnd data = group.data_ends.below(group.index, first);
  const LastMissing missing =
      last_missing_in(snapshot_below(group, first), point.prev_index, point.prev_term);
  const bool is_plain = missing.sequence == Sequence{} && missing.is_plain;
  return {.first = first,
          .prev_term = point.prev_term,
          .prev_checksum = point.prev_checksum,
          .count = group.counts.before(first),
          .data_index = data.last_index,
          .data_term = data.term,
          .missing_index = missing.index,
          .missing_sequence = is_plain ? kPlainEntries : missing.sequence};
}

Index Groups::start_within(const Group& group, std::uint64_t bytes) {
  const Index first = first_retained(group.index, group.raft.commit_index(),
                                     {bytes, Retention::kAll}, std::nullopt, group.hidden());
  if (first > group.first_index() || !group.has_history()) return first;
  return std::max(group.start(), archive_.start_within(group, bytes));
}

void Groups::evict(Group& group, Index first) {
  const Index local = group.index.first_index();
  if (group.deleted || group.trim_due != Index{} || group.first_index() != local) return;
  first = std::min(first, first_unarchived(group));
  // The start of the log remembers only the records that are applied.
  if (!group.pending_trims.empty()) first = std::min(first, group.pending_trims.front().index);
  if (first <= local) return;
  (void)can_begin_at(group, first);  // the next eviction is exact
  first = entry_start(group.index, first);
  if (first <= local) return;
  if (!group.has_history()) group.config.start = start_at(group, local);
  tally_.open(group);
  (void)remove_below(group, first);
}

Proposed Groups::propose_start(Group& group, const HistoryStart& start) {
  return propose_control(group, Trim{start.first, start});
}

/// The count mark comes first, because the start of a history has a count that all nodes share.
Proposed Groups::propose_local_limits(Group& group, const Retention& limits) {
  const ConfigRecord record{.local = limits};
  Errc problem = config_problem(group, record);
  if (!allows_history(group, cluster_demand_.offsets_group)) problem = Errc::kConflict;
  // A full disk is the best reason for these limits.
  if (problem != Errc::kOk && problem != Errc::kNoSpace)
    return {.answer = Proposed::Answer::kRefused, .refusal = problem};
  if (!group.counts.is_counted()) {
    const Proposed counted = propose_count_mark(group);
    if (counted.answer != Proposed::Answer::kPlaced) return counted;
  }
  return propose_control(group, record);
}

void Groups::propose_ticket(Group& group) {
  if (!group.raft.noop_due() && !commit_.full() && group.raft.full_node() == kNoNode)
    (void)propose_entry(group, BatchKind::kNoop, {});
}

}  // namespace sluice::group
