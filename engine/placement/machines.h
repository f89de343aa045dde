// What the absence of nodes says about machines, zones and the network (README.md, "Automatic
// membership").
#pragma once

#include <set>

#include "engine/catalogue/catalogue.h"

namespace sluice::placement {

using NodeSet = std::set<NodeId>;

/// True if so many machines are absent that the network is the likelier cause. Members with one
/// address are one machine. `idle` are learners that vote in no group: their absence does not
/// count.
[[nodiscard]] bool is_paused(const catalogue::Catalogue& members, const NodeSet& absent,
                             const NodeSet& idle);

/// Returns the absent members whose whole zone is down, so that they will probably return.
[[nodiscard]] NodeSet in_zone_outage(const catalogue::Catalogue& members, const NodeSet& absent);

}  // namespace sluice::placement
