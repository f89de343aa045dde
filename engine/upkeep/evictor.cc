#include "engine/upkeep/evictor.h"

#include "engine/group/owner_rules.h"
#include "engine/group/retention.h"

namespace sluice::upkeep {

void Evictor::look_at_those_in_use(std::uint64_t now_ns) {
  if (groups_.archive().get() == nullptr || now_ns < next_ns_) return;
  next_ns_ = now_ns + groups_.pause_of_scan_ns(0);
  for (group::Group* const group : groups_.activity().in_use()) look_at(*group);
}

void Evictor::look_at(group::Group& group) {
  if (!group.config.local || group.is_hidden ||
      !group::allows_history(group, groups_.cluster_demand().offsets_group))
    return;
  const Retention& limits = *group.config.local;
  const Index first = group::first_retained(group.index, group.raft.commit_index(), limits,
                                            clock_.time_for(limits.age_ns), group.hidden());
  if (first > group.first_index()) groups_.evict(group, first);
}

}  // namespace sluice::upkeep
