// The rules for the log of a group that has a state machine (engine/state/README.md).
//
// Each replica takes a snapshot at a *mark* (wire/control.h). From its first mark on, a group has a
// state for good. A mark can also raise the active version of the machine.
#pragma once

#include <cstdint>
#include <limits>
#include <span>
#include <string_view>
#include <vector>

#include "engine/group/compaction_rules.h"
#include "wire/control.h"
#include "wire/ids.h"

namespace sluice::group {

struct Group;

/// How near a log is to the limit that its next snapshot sets (engine/state/README.md, "Room").
enum class Shortage : std::uint8_t { kNone, kNear, kThrottled, kNoRoom };

struct StateFacts {
  /// A leader takes the data of clients while it is above 0.
  std::int64_t credit_bytes = std::numeric_limits<std::int64_t>::max();
  Shortage shortage = Shortage::kNone;
  bool writers_wait = false;  // GroupView::throttled
  bool marked = false;        // a mark is committed
  Index mark;             // the newest committed one; 0 if it was trimmed before this node saw it
  Index trim_wanted;      // the first index by the committed trims
  Index keep_from;        // this node delays trims beyond it
  bool has_room = false;  // the log may grow while trims wait for a learner
  bool (*may_use_reserve)(std::string_view command) = nullptr;  // of this node's replica
  struct Held {
    NodeId node;
    Index index;
  };
  std::vector<Held> held;  // the newest durable snapshot of each node, as far as known
  struct Version {
    Index index;  // of its first mark; 0 if that was trimmed before this node saw it
    std::uint32_t number = 0;
  };
  std::vector<Version> versions;  // the committed ones, rising
  CompactionFacts compaction;
  bool has_replica = false;  // on this node
};

/// Creates the facts if the group has none.
StateFacts& state_of(Group& group);
/// True if the log has or had a mark, committed or not.
[[nodiscard]] bool has_machine(const Group& group);
/// True if snapshots or bases limit the trims.
[[nodiscard]] bool has_state(const Group& group);
[[nodiscard]] Index newest_mark(const Group& group);
/// Returns the version of the machine for the entries after `index`, which must not be trimmed.
[[nodiscard]] std::uint32_t version_after(const Group& group, Index index);
/// Notes that a committed mark, or the start of the log, names this version.
void note_version(Group& group, Index index, std::uint32_t version);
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
