// Groups: deleted groups leave the memory and the stream (README.md, "Deleted groups").
#include <algorithm>

#include "engine/group/groups.h"

namespace sluice::group {

GroupId Groups::next_id() {
  // A start makes every group without a stored bit, up to the last one that has a record.
  while (deleted_.has_written(GroupId(made_below_))) made_below_ += shards_;
  return GroupId(made_below_);
}

Group* Groups::find_between_gaps(GroupId id) {
  const auto at = std::ranges::lower_bound(ids_, id);
  return at != ids_.end() && *at == id ? groups_[static_cast<std::size_t>(at - ids_.begin())].get()
                                       : nullptr;
}

bool Groups::mark_leaving() {
  // The bits come first. A segment is given up only when the chunk of its last release is durable.
  if (deleted_.count() == forgotten_ || !deleted_.write_due()) return false;
  forgotten_ = deleted_.count();
  for (const auto& group : groups_) group->leaves = deleted_.has(group->id);
  return true;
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
  due_.erase_if(leaves);
  pending_.erase_if(is_of_leaving);
  unsynced_.erase_if(is_of_leaving);
  pending_states_.erase_if(is_of_leaving);
  for (const auto& group : groups_) {
    if (!group->leaves) continue;
    release_records(*group);
    reserve_.forget(group->id);
  }
  erase_leaving_of(ids_);
  std::vector<std::unique_ptr<Group>> left;
  for (auto& group : groups_) {
    if (group->leaves) left.push_back(std::move(group));
  }
  has_gaps_ |= std::erase(groups_, nullptr) > 0;
  std::uint32_t position = 0;
  for (const auto& group : groups_) group->position = position++;
  return left;
}

}  // namespace sluice::group
