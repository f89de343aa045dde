// Finds or creates the group that has the replicated state. Its functions throw Refusal.
//
// Groups have no names, so the number is kept in group 0: plus 2^63, as the first sequence of an
// epoch with a fence, of the producer kProducerIdMax. Such an epoch is no data, trims and backups
// keep it, and only one of the nodes that begin it succeeds. The state group is always a new one.
#pragma once

#include <optional>

#include "tools/listeners/kafka/control/cluster.h"

namespace sluice::kafka {

/// Returns nothing if the cluster never had a listener, or if its state group is deleted.
[[nodiscard]] std::optional<GroupId> find_state_group(Cluster& cluster);

struct OpenedStateGroup {
  GroupId group{};
  std::optional<GroupId> replaces{};  // a deleted one
};
[[nodiscard]] OpenedStateGroup find_or_create_state_group(Cluster& cluster);

}  // namespace sluice::kafka
