// The frames of the feature `snapshots`.
#pragma once

#include "wire/frame.h"
#include "wire/states_generated.h"
#include "wire/version_3.h"

namespace sluice {

inline constexpr FrameKind kPeerStates{32};

[[nodiscard]] constexpr bool is_of_states(FrameKind kind) {
  return kind == kPeerStates || kind == kClientFetch || kind == kClientFetchReply;
}

}  // namespace sluice

namespace sluice::wire {

static_assert(sizeof(SnapshotNews) == 48 && sizeof(ReplicaNews) == 48 && sizeof(Wish) == 16 &&
              sizeof(RoomNews) == 16);

/// envelope_as() finds this by the type of the table.
[[nodiscard]] inline bool vectors_aligned(const PeerStates& table) {
  return is_aligned(table.snapshots()) && is_aligned(table.replicas()) && is_aligned(table.rooms());
}

}  // namespace sluice::wire
