// Sends wishes for groups, and waits for moves.
#pragma once

#include <vector>

#include "engine/client/client.h"
#include "tools/client/link.h"

namespace sluice::tools {

/// Sends `wish` for each of the groups. Returns those that exist: among several, a deleted one is
/// left out. Throws Failure with the groups that have refused it.
[[nodiscard]] std::vector<GroupId> place_groups(Link& link, const std::vector<GroupId>& groups,
                                                const client::MembersOptions& wish);
/// Makes the groups demand the fsync policy `always`, or ends that. Returns and throws likewise.
[[nodiscard]] std::vector<GroupId> set_demands(Link& link, const std::vector<GroupId>& groups,
                                               bool always);

// These print their progress to stderr. They throw Failure if a signal comes, if a later command
// has undone the change, or if nothing moves for ClusterOptions::patience_ms.

/// Waits until the groups have the voters of `wish`.
void wait_for_wishes(Link& link, const std::vector<GroupId>& groups,
                     const client::MembersOptions& wish);

// The next two pass over a group that stays without a leader and is unrelated to the nodes. They
// print a note about it.

/// Waits until no placed group is on these nodes, and none can come to them. Returns false if it
/// has passed over a group.
[[nodiscard]] bool wait_until_empty(Link& link, const client::MembersOutcome& members,
                                    const std::vector<NodeId>& nodes);
/// Waits until these nodes are up, and the planner has nothing left to do.
void wait_until_filled(Link& link, const client::MembersOutcome& members,
                       const std::vector<NodeId>& nodes);

/// Throws Failure if a node has too few connection slots for the threads of the other nodes.
void check_connection_slots(const std::vector<client::NodeStatus>& nodes);

}  // namespace sluice::tools
