// The state of the node around a group. The caller tells Raft of it before each tick.
#pragma once

#include <cstdint>

namespace sluice::raft {

/// How long the disks of a group's voters take for a flush. Only time-outs depend on it.
struct Flushes {
  /// A vote or an entry can wait for one flush, and then needs its own. An election does that at
  /// the candidate and then at its voters.
  static constexpr std::uint32_t kOfElection = 4;

  std::uint32_t majority_ticks = 0;  // no majority is faster
  std::uint32_t slowest_ticks = 0;   // no voter whose disk works is slower
  bool operator==(const Flushes&) const = default;
};

struct Conditions {
  /// The disk takes nothing: it is full, or hangs with the writes of other groups. The node then
  /// behaves as if its own writes hung: it hands its leadership over, and does not campaign.
  bool storage_blocked = false;
  /// The disk has room for the cluster's own entries, but not for those of clients. The node then
  /// leads only if nobody with room can.
  bool disk_full = false;
  /// This node has clients that Raft::successor() cannot serve. With a full disk, it then hands
  /// over only if a majority has room: otherwise no leader could take entries.
  bool own_clients = false;
  /// The thread has entries of many groups to handle. A leader that expects further entries before
  /// its next heartbeat then lets these carry its commit index.
  bool crowded = false;
  /// The followers have state machines, whose clients wait for each commit. A leader then tells an
  /// idle follower its commit index at once, and not with the next tick.
  bool followers_apply = false;
  /// The thread has so many groups that their ticks and heartbeats count. A leader then rests as
  /// soon as its followers have acknowledged its proposals.
  bool many_groups = false;
  Flushes flushes = {};
};

}  // namespace sluice::raft
