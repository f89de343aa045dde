// Takes a group for a listener's state: it checks that nobody else uses the group, and then sets an
// admin mark (docs/operating/secure.md). From then on only admins can append to it. The nodes
// take that mark as proof that the listener owns the group.
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/admin/cluster.h"
#include "wire/control.h"

namespace sluice::listeners {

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
[[nodiscard]] bool has_mark(const client::LogEndOutcome& end, const AdminMark& mark);
/// Does nothing if the group has a mark of this or a later epoch.
io::Task<admin::Outcome<void>> set_mark(admin::Cluster& cluster, GroupId group, Sequence sequence,
                                        ProducerEpoch epoch);

struct GroupStanding {
  GroupUser user = GroupUser::kNobody;
  client::LogEndOutcome end;
};
/// Changes nothing, and does not look for a state machine. Fails if the group does not exist.
io::Task<admin::Outcome<GroupStanding>> look_at_group(admin::Cluster& cluster, GroupId group,
                                                      AdminMark mark);

/// Returns kListener, or the user for whom it leaves the group alone. Several nodes may call it at
/// the same time. Precondition: node `own` has not started the listener's replica.
io::Task<admin::Outcome<GroupUser>> take_group(admin::Cluster& cluster, GroupId group,
                                               AdminMark mark, NodeId own);

}  // namespace sluice::listeners
