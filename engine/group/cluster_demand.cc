#include "engine/group/cluster_demand.h"

#include <algorithm>

#include "wire/control.h"

namespace sluice::group {

bool ClusterDemand::covers(const Group& group) const {
  if (scope == Scope::kNone || scope == Scope::kAll) return scope == Scope::kAll;
  const GroupOwner::Kind owner = group.config.owner.kind;
  if (scope == Scope::kAllButScratch && owner != GroupOwner::Kind::kBenchmark) return true;
  const bool is_of_postgres =
      group.producers.has_fences() && group.producers.standing(kPostgresProducer, true, kWholeLog);
  return group.id == GroupId(0) || group.id == offsets_group ||
         owner == GroupOwner::Kind::kOffsets || is_of_postgres || group.may_have_replicas() ||
         has_machine(group);
}

bool ClusterDemand::is_due(const Group& group) const {
  const raft::Configuration& now = group.raft.configuration().configuration;
  const bool wanted = covers(group);
  // The founders of a restored cluster know its demands from a file, which later nodes lack.
  const bool is_in_no_entry = now.demand.by_operator && group.raft.configuration().index == Index{};
  if (!is_in_no_entry && (wanted ? is_confirmed_by(now) : !now.demand.by_cluster)) return false;
  // Another leader knew of later changes than this node does. It will hear of them.
  return now.revision <= revision && !group.deleted;
}

bool ClusterDemand::settle(Group& group) const {
  if (!is_due(group)) return false;
  const raft::Configuration& now = group.raft.configuration().configuration;
  // Refused while another change, or the leader's first entry, is under way.
  (void)group.raft.change_demand(
      {.by_operator = now.demand.by_operator, .by_cluster = covers(group)},
      std::max(now.revision, fsync_revision));
  return true;
}

raft::Demand ClusterDemand::in_force(const Group& group) const {
  const raft::Configuration& committed = group.raft.committed_configuration().configuration;
  const raft::Configuration& newest = group.raft.configuration().configuration;
  return {.by_operator = committed.demand.by_operator && newest.demand.by_operator,
          .by_cluster = is_confirmed_by(committed) && newest.demand.by_cluster};
}

}  // namespace sluice::group
