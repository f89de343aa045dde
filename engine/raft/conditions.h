// The state of the node around a group. The caller tells Raft of it before each tick.
#pragma once

namespace sluice::raft {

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
};

}  // namespace sluice::raft
