// The log that a cluster of version 3 keeps for itself (version_3.fbs). It is a group like others,
// with a number that no client can make, and a state machine: a snapshot is a state, and an entry
// is a change.
//
// The bytes come from disks, from nodes and, as requests, from strangers. What these functions
// return was verified: everything lies in `bytes`, numbers rise, and names and sizes are in bounds.
// Whether a change fits the state is for the leader to judge.
#pragma once

#include <cstddef>
#include <span>

#include "wire/ids.h"
#include "wire/result.h"
#include "wire/version_3_generated.h"

namespace sluice {

/// Nodes and groups. Clients may read it.
inline constexpr GroupId kClusterLog{0xFFFFFFFE};

/// Precondition for all: `bytes` are aligned to 8, and live as long as what is returned.
/// Errors  kTooLarge, kBadContent.
[[nodiscard]] Result<const wire::ClusterState*> read_cluster_state(
    std::span<const std::byte> bytes);
[[nodiscard]] Result<const wire::ClusterChange*> read_cluster_change(
    std::span<const std::byte> bytes);

}  // namespace sluice
