// An operator says where a group is to live, or that it demands `always`. The answer comes when
// the configuration with that is committed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/group/wish.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/request_events.h"

namespace sluice::serving {

class PlaceRequests {
 public:
  PlaceRequests(io::Io& io, group::Groups& groups, const ClusterView& cluster,
                RequestEvents& events)
      : io_(io), groups_(groups), cluster_(cluster), events_(events) {}

  net::Connection::Taken take(ClientSession& from, const wire::ClientMembers& request);
  void tick();

 private:
  struct Waiter {
    ClientRef client;
    std::uint64_t request_id = 0;
    placement::WishRequest wish;
    std::optional<bool> always{};  // if it is set, only the group of `wish` counts
    std::uint64_t give_up_ns = 0;
    LogStamp behind{};  // the leader's term, and its configuration before the wish; 0: not proposed
  };

  /// False: it still waits.
  [[nodiscard]] bool advance(Waiter& waiter);
  void reply(const Waiter& waiter, const group::WishOutcome& outcome, NodeId leader);

  io::Io& io_;
  group::Groups& groups_;
  const ClusterView& cluster_;
  RequestEvents& events_;
  std::vector<Waiter> waiters_;
};

/// Answers a ClientMembers that went to the leader of one group. The answer names no members.
void answer_group_change(ClientSession& to, std::uint64_t request_id, Errc code, NodeId leader,
                         const std::string& why = {});

/// Returns ClientMembers::nodes, and of a longer list than any cluster has only a part.
[[nodiscard]] std::vector<NodeId> nodes_of(const wire::ClientMembers& request);

}  // namespace sluice::serving
