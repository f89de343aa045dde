// How many nodes, and whether a zone, may fail before a service stops.
#pragma once

#include <cstddef>
#include <functional>
#include <span>

#include "engine/placement/standing.h"
#include "wire/ids.h"
#include "wire/tolerance.h"

namespace sluice::placement {

/// A group that a service needs.
struct Quorum {
  GroupId group{};
  std::span<const NodeId> voters{};    // empty: they are not known, so no failure is tolerated
  std::span<const NodeId> outgoing{};  // the former voters, during a joint change
  std::size_t replicas = 0;            // that a placed group should have; 0: it is everywhere
};

/// True if the service's listener runs on the node, and could serve the group there.
using Listens = std::function<bool(NodeId, GroupId)>;

/// Judges a service by its `groups`, and by the `voters` of the cluster: they vote in group 0, in
/// the default offsets group, and in the groups with a state machine. A listener also needs a
/// leader on one of its own nodes for each group. Without `listens`, any leader will do.
///
/// A voter that `nodes` lacks counts as down. A node without a zone counts as a zone of its own.
[[nodiscard]] Tolerance tolerance_of(std::span<const Node> nodes, std::span<const NodeId> voters,
                                     std::span<const Quorum> groups, const Listens& listens = {});

}  // namespace sluice::placement
