// Finds the links on which frames are still arriving or wait for the disk, and tells the groups and
// the sender (engine/raft/backlog.cc has the reason).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "engine/raft/raft.h"
#include "engine/replication/peer_session.h"
#include "wire/ids.h"

namespace sluice::shard {

class Backlogs {
 public:
  /// A sender hears once in `heartbeat_ns` that its frame is arriving.
  Backlogs(std::uint64_t heartbeat_ns, std::uint64_t election_ns)
      : heartbeat_ns_(heartbeat_ns), frame_ns_max_(raft::Raft::kBacklogTimeoutsMax * election_ns) {
    from_.reserve(kLinksMax);
    at_.reserve(kLinksMax);
  }

  /// Once per tick for each connection that another node dialled.
  void look_at(replication::PeerSession& session, std::uint64_t now_ns) {
    const bool waits_for_disk = session.connection.stalled() && session.flushes.wait_ms() != 0;
    if (!waits_for_disk && !is_arriving(session.connection, now_ns)) return;
    from_.push_back({session.peer, session.lane});
    if (now_ns < session.next_arriving_ns) return;
    session.next_arriving_ns = now_ns + heartbeat_ns_;
    session.arriving = session.answer_due = true;
  }
  /// `peer` says that a frame of this node is arriving.
  void hear(NodeId peer, replication::Lane lane) {
    if (std::ranges::find(at_, Way{peer, lane}) == at_.end()) at_.push_back({peer, lane});
  }

  /// Before the tick of each group.
  void tell(GroupId group, raft::Raft& raft) const {
    for (const auto& [peer, lane] : from_) {
      if (lane.carries(group)) raft.on_arriving_from(peer);
    }
    for (const auto& [peer, lane] : at_) {
      if (lane.carries(group)) raft.on_arriving_at(peer);
    }
  }
  /// The groups that were due have had their tick.
  void clear() {
    from_.clear();
    at_.clear();
  }

 private:
  static constexpr std::size_t kLinksMax = 64;  // the bits of Group::links_wanted

  using Way = std::pair<NodeId, replication::Lane>;

  [[nodiscard]] bool is_arriving(net::Connection& connection, std::uint64_t now_ns) const {
    if (!connection.is_receiving()) return false;
    // A frame with a damaged size swallows the heartbeats behind it, and seems to arrive for ever.
    // Without answers, the sender makes a new connection.
    std::uint64_t& seen_ns = connection.cursor.seen_ns;
    if (seen_ns == 0) seen_ns = now_ns;
    return now_ns - seen_ns <= frame_ns_max_;
  }

  std::uint64_t heartbeat_ns_;
  std::uint64_t frame_ns_max_;
  std::vector<Way> from_, at_;
};

}  // namespace sluice::shard
