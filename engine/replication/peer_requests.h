// What peers ask of this shard on the connections that they dialled, votes and entries, and what
// they answer on the connections that it dialled.
//
// A follower's path of one append: each batch of a frame is verified (checksums, cluster, order,
// the link to the batch before), Raft decides whether it is new, and the bytes of a new one go into
// the open chunk as they came. The answer leaves when the chunk is durable.
//
// Invariants:
// 1. Raft hears of a batch only after the batch was checked and there was room for it. So all that
//    Raft accepts is written.
// 2. A message about a group that is not here is left alone: this node has not heard yet that the
//    group was created. The sender asks again.
// 3. A frame that finds no room is kept, and goes on later at the batch where it stopped
//    (Connection::cursor). Its votes count once.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "engine/group/groups.h"
#include "engine/replication/peer_session.h"
#include "wire/frame.h"

namespace sluice::replication {

class PeerRequests {
 public:
  class Events : public PeerSessions {
   public:
    /// The entries from `from` on left the group's log.
    virtual void on_truncated(group::Group& group, Index from) = 0;
    virtual void on_log_damaged(const std::string& what) = 0;
    /// What the clock of `peer` shows, since 1970.
    virtual void on_clock(NodeId peer, std::uint64_t wall_ns) = 0;
  };

  PeerRequests(io::Io& io, ClusterId cluster, std::uint32_t batch_bytes_max, group::Groups& groups,
               storage::GroupCommit& commit, Events& events);

  /// A PeerMessages frame with requests, from a connection that a peer dialled.
  net::Connection::Taken on_requests(PeerSession& from, const FrameView& frame);

  /// A PeerMessages frame with answers, from a link that this node dialled. False: nonsense.
  bool on_replies(NodeId from, const wire::PeerMessages& messages);

  /// Sends the answers that gathered, if the socket takes them.
  void flush(PeerSession& to);
  /// The same at the end of a round, when the groups have queued their acknowledgements.
  void settle(PeerSession& to);

 private:
  [[nodiscard]] bool take_vote_requests(NodeId from, const wire::PeerMessages& messages);
  [[nodiscard]] bool take_vote_replies(NodeId from, const wire::PeerMessages& messages);
  [[nodiscard]] bool take_append_replies(NodeId from, const wire::PeerMessages& messages);
  [[nodiscard]] bool take_controls(NodeId from, const wire::PeerMessages& messages);
  net::Connection::Taken take_log_start(PeerSession& from, const wire::LogStart& message);
  net::Connection::Taken take_append_requests(PeerSession& from, const wire::PeerMessages& messages,
                                              std::span<const std::byte> batches);
  net::Connection::Taken take_append(PeerSession& from, const wire::AppendRequest& request,
                                     std::span<const std::byte> batches);
  net::Connection::Taken keep_waiting(PeerSession& from, group::Group& group,
                                      const raft::AppendRequest& request);
  void hear_without_entries(NodeId from, group::Group& group, const raft::AppendRequest& request);
  [[nodiscard]] bool take_batch(NodeId from, group::Group& group,
                                const raft::AppendRequest& request, BatchView batch);
  [[nodiscard]] bool follows(const group::Group& group, const raft::AppendRequest& request,
                             BatchView batch) const;
  [[nodiscard]] bool splits_run(const group::Group& group, const raft::AppendRequest& request,
                                BatchView batch);
  [[nodiscard]] static bool links(const group::Group& group, const raft::AppendRequest& request,
                                  BatchView batch);

  io::Io& io_;
  ClusterId cluster_;
  std::uint32_t batch_bytes_max_;
  group::Groups& groups_;
  storage::GroupCommit& commit_;
  Events& events_;
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::replication
