// Shard: which of the groups that nobody uses may be idle, and which may be dormant (cursor.h).
#include "engine/shard/shard.h"
#include "wire/feature_set.h"

namespace sluice::shard {

/// Many groups begin idle, so that they do not all look for their leaders at once.
void Shard::start_idle() {
  if (!groups_.are_many()) return;
  groups_.activity().for_each_active([this](group::Group& group) { groups_.end_ticks(group); });
  groups_.activity().make_all_idle();
  for (const auto& group : groups_.all()) {
    if (is_in_service(*group)) groups_.use(*group);
  }
}

/// State machines and listeners watch for a leader, and send no request until there is one.
bool Shard::is_in_service(const group::Group& group) {
  return group.id == GroupId(0) || group.id == members_.catalogue()->offsets_group ||
         group.state != nullptr || groups_.claims().has_any(group.id);
}

/// Each of these is the work of a leader, and would never be done. Nodes without a copy know a
/// placed group from the reports of its leader.
bool Shard::needs_leader(group::Group& group) {
  if (!groups_.is_active(kGroupConfig) || options_.config.recover_alone ||
      options_.config.accept_data_loss)
    return true;
  return is_in_service(group) || group.deleted || group.is_being_deleted() || group.is_hidden ||
         !members_.has_wanted_members(group) || groups_.cluster_demand().is_due(group) ||
         expiry_.is_due(group);
}

void Shard::look_at_idle(group::Group& group) {
  on_idle(group);  // a list may have named it before
  evictor_.look_at(group);
  if (group.raft.role() == raft::Role::kLeader) {
    // New clients cannot reach this node, and it hands over only the groups in use.
    if (duties_.leadership().has_expired()) groups_.use(group);
    return expiry_.look_at(group);
  }
  if (group.raft.is_dormant() && needs_leader(group)) groups_.mark_dirty(group);
}

}  // namespace sluice::shard
