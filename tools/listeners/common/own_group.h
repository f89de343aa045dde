// Takes a group for a listener's state: it checks that nobody else uses the group, and then sets an
// admin mark (docs/operating/secure.md). From then on only admins can append to it.
#pragma once

#include <cstdint>
#include <string_view>

#include "tools/listeners/common/cluster_calls.h"

namespace sluice::listeners {

/// It is stored in the group, so a listener can never change its mark.
struct Mark {
  Sequence sequence{};  // names the listener
  /// The group is taken from this epoch on. With 2, the first epoch shuts out other writers, and
  /// the second one says that the log was still empty after that.
  ProducerEpoch taken{1};
};

enum class GroupUser : std::uint8_t {
  kNobody,
  kListener,   // the one that asks
  kConsumers,  // it is the default offsets group
  kOtherService,
  kOtherData,
  kOtherStateMachine,
};

/// Returns the end of a sentence that begins with the group, such as "has other data".
[[nodiscard]] std::string_view describe(GroupUser user);

/// Precondition: the request has asked for kAdminProducer, with epochs.
[[nodiscard]] bool has_mark(const client::LogEndOutcome& end, const Mark& mark);
/// Does nothing if the group has a mark of this or a later epoch.
void set_mark(ClusterCalls& cluster, GroupId group, Sequence sequence, ProducerEpoch epoch);

struct GroupStanding {
  GroupUser user = GroupUser::kNobody;
  client::LogEndOutcome end;
};
/// Changes nothing, and does not look for a state machine. Throws if the group does not exist.
[[nodiscard]] GroupStanding look_at_group(ClusterCalls& cluster, GroupId group, const Mark& mark);

/// Returns kListener, or the user for whom it leaves the group alone. Several nodes may call it at
/// the same time. Precondition: node `own` has not started the listener's replica.
[[nodiscard]] GroupUser take_group(ClusterCalls& cluster, GroupId group, const Mark& mark,
                                   NodeId own);

}  // namespace sluice::listeners
