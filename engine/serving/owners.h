// The leader of a group records its owner (group/owner.h): when a service asks, and when facts
// prove one.
#pragma once

#include <cstddef>

#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/log_end.h"

namespace sluice::serving {

class Owners {
 public:
  /// So an upgrade of 10,000 groups takes some seconds, and causes no burst of writes.
  static constexpr std::size_t kGroupsPerTick = 16;

  Owners(group::Groups& groups, const ClusterView& cluster, LogEndRequests& log_ends)
      : groups_(groups), cluster_(cluster), log_ends_(log_ends) {}

  /// Takes a request with MemberChange::SetOwner.
  net::Connection::Taken take(ClientSession& from, const wire::ClientMembers& request);
  /// Looks at the next groups. It wakes only those that get a record.
  void tick();
  void stop() { is_stopped_ = true; }

 private:
  net::Connection::Taken set(ClientSession& from, std::uint64_t request_id, group::Group& group,
                             const GroupOwner& wanted);

  group::Groups& groups_;
  const ClusterView& cluster_;
  LogEndRequests& log_ends_;
  std::size_t next_ = 0;  // a position in Groups::all()
  bool is_stopped_ = false;
};

}  // namespace sluice::serving
