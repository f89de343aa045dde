// Links with a backlog. A heartbeat cannot pass the bytes before it: a large frame, and all that
// the buffers of the sockets hold. On a slow link these take longer than an election time-out, and
// likewise if the receiver's disk has no room for them until its next flush ends.
//
// Only the receiver knows that bytes still arrive. The sender's socket takes megabytes at once, and
// takes them from a node that is cut off, too. So the receiver waits for its leaders on that node,
// and tells the node, whose leaders then wait for their answers.
//
// Safety does not depend on time. For liveness, each wait ends:
//   1. The bytes may belong to other groups. So a leader that steps down says so (rest.cc), and a
//      connection that ends takes the awaited heartbeat with it.
//   2. Another node may have better links. So no wait is longer than backlog_ticks_max().
#include <algorithm>

#include "engine/raft/raft.h"

namespace sluice::raft {

void Raft::on_arriving_from(NodeId node) {
  if (role_ == Role::kLeader || leader_ != node) return;
  if (patience_with_leader_.excuses(ticks_since_leader_, backlog_ticks_max())) {
    ticks_since_leader_ = election_elapsed_ = 0;
  }
}

void Raft::on_arriving_at(NodeId node) {
  Peer* const peer = role_ == Role::kLeader ? find_peer(node) : nullptr;
  if (peer == nullptr) return;
  peer->progress.excuse_silence(backlog_ticks_max());
  const bool commit_waits_for_it = peer->seats != 0 && peer->progress.counted_index() <=
                                                           std::max(majority_index_, commit_index_);
  if (commit_waits_for_it &&
      patience_with_majority_.excuses(ticks_without_majority_, backlog_ticks_max())) {
    ticks_without_majority_ = 0;
  }
}

void Raft::on_backlog_lost(NodeId node) {
  if (leader_ == node) patience_with_leader_.end();
}

std::uint64_t Raft::backlog_ticks_max() const {
  return disk_ticks(kBacklogTimeoutsMax, std::uint64_t{2} * kBacklogTimeoutsMax);
}

}  // namespace sluice::raft
