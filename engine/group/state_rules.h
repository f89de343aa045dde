// The rules for the log of a group that has a state machine (engine/state/README.md).
//
// A *mark* is an entry in a batch of kind kTrim: eight bytes of zeros, and a 1 in eight bytes. Each
// replica takes a snapshot there. From its first mark on, a group has a state for good.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "wire/batch.h"
#include "wire/ids.h"

namespace sluice::group {

struct Group;

struct StateFacts {
  bool marked = false;    // a mark is committed
  Index mark;             // the newest committed one; 0 if it was trimmed before this node saw it
  Index trim_wanted;      // the first index by the committed trims
  Index keep_from;        // this node delays trims beyond it
  bool has_room = false;  // the log may grow while trims wait for a learner
  struct Held {
    NodeId node;
    Index index;
  };
  std::vector<Held> held;  // the newest durable snapshot of each node, as far as known
};

inline constexpr std::array<std::uint64_t, 2> kMarkEntry{0, 1};
/// Precondition: the batch is of kind kTrim.
[[nodiscard]] bool is_mark(BatchView batch);

/// Creates the facts if the group has none.
StateFacts& state_of(Group& group);
/// True if the log has or had a mark, committed or not.
[[nodiscard]] bool has_state(const Group& group);
[[nodiscard]] Index newest_mark(const Group& group);
/// Returns where the log begins when all its trims are committed and applied.
[[nodiscard]] Index first_after_trims(const Group& group);

/// Returns the index that the snapshots of a majority reach; of both majorities in a joint change.
[[nodiscard]] Index snapshot_floor(const Group& group);
/// Returns the highest first index that a leader may propose.
[[nodiscard]] Index trim_limit(const Group& group);
/// True if a trim to `first` needs a newer snapshot, and none is under way.
[[nodiscard]] bool needs_mark(const Group& group, Index first);
/// Returns how much of a committed trim this node applies now, and notes the rest.
[[nodiscard]] Index delay_trim(Group& group, Index first);
/// True if a majority of `nodes` has snapshots of all entries that trims delete.
[[nodiscard]] bool hold_trimmed_part(const Group& group, std::span<const NodeId> nodes);

}  // namespace sluice::group
