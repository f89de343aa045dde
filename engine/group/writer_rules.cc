#include "engine/group/writer_rules.h"

#include "wire/check.h"

namespace sluice::group {

bool has_had_writer(const Group& group) {
  return group.producers.standing(kWriterProducer, true, group.index.last_index()).has_value();
}

bool demand_always(Groups& groups, Group& group) {
  raft::Raft& raft = group.raft;
  const auto has_demand = [&] { return raft.configuration().configuration.demand.by_operator; };
  // It would enter the log behind the epoch.
  if (const raft::Configuration* const due = raft.configuration_due())
    return has_demand() && due->demand.by_operator;
  if (has_demand()) return true;
  const raft::Configuration& now = raft.configuration().configuration;
  if (!raft.change_demand({.by_operator = true, .by_cluster = now.demand.by_cluster}, now.revision))
    return false;
  groups.mark_dirty(group);
  groups.propose_configuration(group);
  return has_demand();
}

WriterEpoch::WriterEpoch(ClusterId cluster, GroupId group, ProducerEpoch writer, Sequence opening) {
  BatchBuilder builder(bytes_, {.cluster = cluster,
                                .group = group,
                                .kind = BatchKind::kEpoch,
                                .producer = kWriterProducer,
                                .first_sequence = opening,
                                .epoch = successor_of(writer),
                                .fence = true});
  SLUICE_CHECK(builder.append({}) && builder.finish().size_bytes() == bytes_.size());
}

}  // namespace sluice::group
