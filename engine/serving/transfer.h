// An operator hands the leadership of a group to another node.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>

#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/request_events.h"
#include "engine/serving/waiting.h"
#include "wire/frame.h"

namespace sluice::serving {

class TransferRequests {
 public:
  /// `cluster` outlives this.
  TransferRequests(const ClusterView& cluster, group::Groups& groups, WaitingClients& waiting,
                   RequestEvents& events)
      : cluster_(cluster), groups_(groups), waiting_(waiting), events_(events) {}

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);
  /// The group was visited: answers if its leader is known again.
  void on_progress(group::Group& group);
  /// The group was deleted, and leaves.
  void on_forgotten(group::Group& group);

 private:
  [[nodiscard]] NodeId voter_beside(NodeId old, NodeId wanted) const;
  [[nodiscard]] Errc begin(group::Group& group, NodeId to);
  void reply(ClientSession& to, std::uint64_t request_id, Errc code, NodeId leader);

  const ClusterView& cluster_;
  group::Groups& groups_;
  WaitingClients& waiting_;
  RequestEvents& events_;
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
