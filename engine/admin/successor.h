// Chooses the learner that gets the vote of a node that is removed.
#pragma once

#include <vector>

#include "engine/client/client.h"

namespace sluice::admin {

/// Of the learners that are up, can write and are not drained, it prefers one from a zone with few
/// other voters, then a filled one, then the one that lacks least. kNoNode: there is none.
[[nodiscard]] NodeId next_voter(NodeId leaving, const std::vector<client::Member>& members,
                                const std::vector<client::NodeStatus>& nodes);

}  // namespace sluice::admin
