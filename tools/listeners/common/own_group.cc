#include "tools/listeners/common/own_group.h"

#include <string>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"

namespace sluice::listeners {
namespace {

using admin::Outcome;
using io::Task;

Task<Outcome<bool>> has_state_machine(admin::Cluster& cluster, GroupId group, NodeId node) {
  const client::SnapshotOptions question{.group = group, .node = node};
  const client::SnapshotPiece piece = co_await cluster.read_snapshot(question);
  if (piece.code == Errc::kInvalidRequest) co_return false;
  if (piece.code == Errc::kOk || piece.code == Errc::kTrimmed) co_return true;
  co_return cluster.failure("asking for a snapshot", piece.code);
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

bool has_mark(const client::LogEndOutcome& end, const AdminMark& mark) {
  return end.producer && end.producer->fence && end.producer->next == mark.sequence &&
         end.producer->epoch >= mark.taken;
}

Task<Outcome<void>> set_mark(admin::Cluster& cluster, GroupId group, Sequence sequence,
                             ProducerEpoch epoch) {
  const client::EpochOptions mark{group, kAdminProducer, epoch, sequence, /*fence=*/true};
  const client::AppendOutcome outcome = co_await cluster.begin_epoch(mark);
  if (outcome.code == Errc::kOk || outcome.code == Errc::kFenced) co_return Outcome<void>();
  co_return cluster.failure("marking " + admin::name_of(group), outcome.code);
}

Task<Outcome<GroupStanding>> look_at_group(admin::Cluster& cluster, GroupId group, AdminMark mark) {
  const client::LogEndOptions question{group, kAdminProducer, /*with_epochs=*/true};
  const client::LogEndOutcome end = co_await cluster.log_end(question);
  if (end.code != Errc::kOk && end.code != Errc::kUnknownGroup)
    co_return cluster.failure(group, end.code);
  // The mark counts first, because Redis of version 0.3.0 may have its data in the offsets group.
  if (has_mark(end, mark)) co_return GroupStanding{GroupUser::kListener, end};
  // One entry creates that group and names it, so a group that exists cannot become it later.
  const auto members = co_await admin::ask_members(cluster);
  if (!members) co_return std::unexpected(members.error());
  if (members->offsets_group == group) co_return GroupStanding{GroupUser::kConsumers, end};
  if (end.code == Errc::kUnknownGroup)
    co_return admin::refusal(end.code, admin::name_of(group) + " is deleted, or not created yet");
  if (end.producer && !has_mark(end, {mark.sequence}))
    co_return GroupStanding{GroupUser::kOtherService, end};
  co_return GroupStanding{end.data_index == Index{} ? GroupUser::kNobody : GroupUser::kOtherData,
                          end};
}

Task<Outcome<GroupUser>> take_group(admin::Cluster& cluster, GroupId group, AdminMark mark,
                                    NodeId own) {
  for (;;) {
    const auto standing = co_await look_at_group(cluster, group, mark);
    if (!standing) co_return std::unexpected(standing.error());
    if (standing->user != GroupUser::kNobody) co_return standing->user;
    const auto has_machine = co_await has_state_machine(cluster, group, own);
    if (!has_machine) co_return std::unexpected(has_machine.error());
    if (*has_machine) {
      // Another node may have taken the group meanwhile, and started its replica.
      const auto now = co_await look_at_group(cluster, group, mark);
      if (!now) co_return std::unexpected(now.error());
      co_return now->user == GroupUser::kListener ? now->user : GroupUser::kOtherStateMachine;
    }
    const ProducerEpoch epoch = standing->end.producer ? mark.taken : ProducerEpoch(1);
    if (epoch == mark.taken) {  // The node's default retention would only force snapshots.
      const Retention everything{Retention::kAll, Retention::kAll};
      const auto kept = co_await admin::set_retention(cluster, group, everything);
      if (!kept) co_return std::unexpected(kept.error());
    }
    const auto marked = co_await set_mark(cluster, group, mark.sequence, epoch);
    if (!marked) co_return std::unexpected(marked.error());
  }
}

}  // namespace sluice::listeners
