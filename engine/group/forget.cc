// Groups: deleted groups leave the memory and the stream (README.md, "Deleted groups").
#include <algorithm>
#include <utility>

#include "engine/group/groups.h"

namespace sluice::group {

GroupId Groups::next_id() {
  // A start makes every group without a stored bit, up to the last one that has a record.
  made_below_ = deleted_.next_without_record(GroupId(made_below_)).value();
  return GroupId(made_below_);
}

Group* Groups::find_between_gaps(GroupId id) {
  const auto at = std::ranges::lower_bound(ids_, id);
  return at != ids_.end() && *at == id ? groups_[static_cast<std::size_t>(at - ids_.begin())].get()
                                       : nullptr;
}

bool Groups::mark_leaving() {
  // The bits come first. A segment is given up only when the chunk of its last release is durable.
  if (!deleted_.has_new() || !deleted_.write_due()) return false;
  for (const GroupId id : deleted_.take_new()) {
    if (Group* const group = find(id)) mark_leaving(*group);
  }
  return true;
}

void Groups::mark_leaving(Group& group) {
  if (std::exchange(group.leaves, true)) return;
  leaving_.insert(std::ranges::upper_bound(leaving_, group.position, {}, &Group::position), &group);
}

void Groups::release_records(const Group& group) {
  using segments::RecordKind;
  wants_erasure_ |= may_be_compacted(group);
  const auto release = [this](const segments::Location& at, RecordKind kind) {
    if (at.seq != ChunkSeq{}) commit_.log().release(at, kind);
  };
  for (std::size_t i = 0; i < group.index.batch_count(); ++i)
    commit_.log().release(group.id, group.index.batch(i));
  for (const segments::Location& at : group.producers_at) release(at, RecordKind::kProducers);
  release(group.trim_at, RecordKind::kTrim);
  release(group.hard_state_at, RecordKind::kHardState);
}

std::vector<std::unique_ptr<Group>> Groups::erase_leaving() {
  const auto leaves = [](const auto& group) { return group->leaves; };
  const auto is_of_leaving = [](const auto& pending) { return pending.group->leaves; };
  dirty_.let_groups_go();
  awake_.let_groups_go();
  tally_.let_groups_go(leaving_);
  due_.erase_if(leaves);
  pending_.erase_if(is_of_leaving);
  unsynced_.erase_if(is_of_leaving);
  pending_states_.erase_if(is_of_leaving);
  activity_.let_groups_go(leaving_);
  erase_leaving_of(ids_);
  std::vector<std::unique_ptr<Group>> left;
  for (const Group* const group : std::exchange(leaving_, {})) {
    release_records(*group);
    reserve_.forget(group->id);
    left.push_back(std::move(groups_[group->position]));
  }
  if (left.empty()) return left;
  std::erase(groups_, nullptr);
  has_gaps_ = true;
  for (std::uint32_t at = left.front()->position; at < groups_.size(); ++at)
    groups_[at]->position = at;
  return left;
}

}  // namespace sluice::group
