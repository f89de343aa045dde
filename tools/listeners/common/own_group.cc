#include "tools/listeners/common/own_group.h"

#include <string>

namespace sluice::listeners {
namespace {

bool has_state_machine(ClusterCalls& cluster, GroupId group, NodeId node) {
  const Errc code = cluster.read_snapshot({.group = group, .node = node}).code;
  if (code == Errc::kInvalidRequest) return false;
  if (code != Errc::kTrimmed) cluster.check("asking for a snapshot", code);
  return true;
}

}  // namespace

std::string_view describe(GroupUser user) {
  switch (user) {
    case GroupUser::kNobody:
      return "is unused";
    case GroupUser::kListener:
      return "belongs to this listener";
    case GroupUser::kConsumers:
      return "holds the offsets of consumers";
    case GroupUser::kOtherService:
      return "belongs to another service";
    case GroupUser::kOtherData:
      return "has other data";
    case GroupUser::kOtherStateMachine:
      return "has another state machine";
  }
  return {};
}

bool has_mark(const client::LogEndOutcome& end, const Mark& mark) {
  return end.producer && end.producer->fence && end.producer->next == mark.sequence &&
         end.producer->epoch >= mark.taken;
}

void set_mark(ClusterCalls& cluster, GroupId group, Sequence sequence, ProducerEpoch epoch) {
  const Errc code = cluster.begin_epoch({group, kAdminProducer, epoch, sequence, /*fence=*/true});
  if (code != Errc::kFenced) cluster.check("marking group " + std::to_string(group.value()), code);
}

GroupStanding look_at_group(ClusterCalls& cluster, GroupId group, const Mark& mark) {
  const std::string name = "group " + std::to_string(group.value());
  const client::LogEndOutcome end = cluster.log_end({group, kAdminProducer, /*with_epochs=*/true});
  if (end.code != Errc::kUnknownGroup) cluster.check("asking for " + name, end.code);
  // The mark counts first, because Redis of version 0.3.0 may have its data in the offsets group.
  if (has_mark(end, mark)) return {GroupUser::kListener, end};
  // One entry creates that group and names it, so a group that exists cannot become it later.
  if (cluster.members().offsets_group == group) return {GroupUser::kConsumers, end};
  if (end.code == Errc::kUnknownGroup)
    cluster.raise(end.code, name + " is deleted, or not created yet");
  if (end.producer && !has_mark(end, {mark.sequence})) return {GroupUser::kOtherService, end};
  return {end.data_index == Index{} ? GroupUser::kNobody : GroupUser::kOtherData, end};
}

GroupUser take_group(ClusterCalls& cluster, GroupId group, const Mark& mark, NodeId own) {
  for (;;) {
    const auto [user, end] = look_at_group(cluster, group, mark);
    if (user != GroupUser::kNobody) return user;
    if (has_state_machine(cluster, group, own)) {
      // Another node may have taken the group meanwhile, and started its replica.
      const bool is_taken = look_at_group(cluster, group, mark).user == GroupUser::kListener;
      return is_taken ? GroupUser::kListener : GroupUser::kOtherStateMachine;
    }
    const ProducerEpoch epoch = end.producer ? mark.taken : ProducerEpoch(1);
    if (epoch == mark.taken) {  // The node's default retention would only force snapshots.
      cluster.check("setting the retention",
                    cluster.set_retention(group, {Retention::kAll, Retention::kAll}));
    }
    set_mark(cluster, group, mark.sequence, epoch);
  }
}

}  // namespace sluice::listeners
