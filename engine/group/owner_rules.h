// What the owner of a log (owner.h) lets others do with it (wire/README.md, "What an owner
// allows").
//
// The rules stop mistakes, also in an open cluster. They are no access control: any client can say
// that it acts for the owner.
#pragma once

#include <cstdint>

#include "engine/group/group.h"

namespace sluice::group {

/// Who sends a request, by its own word.
enum class Sender : std::uint8_t {
  kApplication,
  kOwner,     // the service itself, or an operator who insists
  kOperator,  // a person, who may have the wrong group
  kLocal,     // a program in the node's process, as listeners are
};

/// False: the log has no owner, or is a state machine's. It is cheap enough for each batch.
[[nodiscard]] inline bool may_refuse_appends(const Group& group, GroupId offsets_group) {
  return group.producers.has_fences() || group.producers.is_claimed_by_copy(kWholeLog) ||
         (group.id == offsets_group && offsets_group != GroupId(0)) ||
         group.config.owner.kind != GroupOwner::Kind::kNone || !group.pending_trims.empty();
}

/// `offsets_group` is the cluster's default one, or 0.
[[nodiscard]] bool allows_append(const Group& group, GroupId offsets_group, BatchView batch,
                                 Sender sender);
/// Also decides about the deletion of the group.
[[nodiscard]] bool allows_trim(const Group& group, GroupId offsets_group, Sender sender);
[[nodiscard]] bool allows_retention(const Group& group, GroupId offsets_group, Retention change,
                                    Sender sender);

/// A state machine marks and trims its log, and a compactor trims it.
[[nodiscard]] bool allows_machine(const Group& group, GroupId offsets_group);
[[nodiscard]] bool allows_compaction(const Group& group, GroupId offsets_group);
/// False if the nodes themselves read the log, to build a state or a base.
[[nodiscard]] bool allows_history(const Group& group, GroupId offsets_group);
/// For the batches of a replica, which reach the leader without a client.
[[nodiscard]] bool allows_commands(const Group& group, GroupId offsets_group);

/// True if the limits of the nodes stand in for those that the group has not set.
[[nodiscard]] bool follows_retention_of_nodes(const Group& group, GroupId offsets_group);

}  // namespace sluice::group
