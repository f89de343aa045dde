// Shard: copies of placed groups come and go (engine/placement/README.md).
#include "engine/shard/shard.h"

namespace sluice::shard {

void Shard::tick_placement() {
  const bool has_placed = options_.node->placement.is_used();
  if (!has_placed) copies_.reserve_in_time();
  if (!members_.is_admitted()) return;
  if (has_placed) reports_.tick();
  auto_membership_.tick();
  if (has_placed || auto_membership_.is_on()) orders_.tick();
  if (!has_placed) return;
  for (Inbound* const inbound : connections_.active()) {
    if (inbound->peer() != nullptr) reports_.tell(*inbound->peer());
  }
  copies_.tick();
}

void Shard::on_report(GroupId id, bool has_new_stamp) {
  local_clients_.on_report(id);
  if (!has_new_stamp) return;
  copies_.on_report(id);
  members_.on_report();
  // The next leader may never speak to a follower that rests under an older one.
  group::Group* const group = groups_.find(id);
  if (group == nullptr || group->raft.term() >= groups_.whereabouts().report_of(id).stamp.term)
    return;
  group->raft.on_node_silent(group->raft.leader(), 0);
  groups_.mark_dirty(*group);
}

/// Every part that keeps something by the position of a group is named here.
void Shard::make_copy(GroupId id) {
  group::Group& group = groups_.insert(
      group_maker_.make(id, *members_.catalogue(), &groups_.whereabouts().copies.at(id)));
  client_requests_.on_inserted(group);
  members_.on_inserted(group);
  leadership_.on_inserted(group);
  cleaner_.on_inserted(group);
  groups_.mark_dirty(group);
}

}  // namespace sluice::shard
