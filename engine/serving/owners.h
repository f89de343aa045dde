// The leader of a group records the owner that a service asks for (group/owner.h), and the name
// that the keeper offers (engine/names).
#pragma once

#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/log_end.h"

namespace sluice::serving {

class Owners {
 public:
  Owners(group::Groups& groups, const ClusterView& cluster, LogEndRequests& log_ends)
      : groups_(groups), cluster_(cluster), log_ends_(log_ends) {}

  /// Takes a request with MemberChange::SetOwner or BindName.
  net::Connection::Taken take(ClientSession& from, const wire::ClientMembers& request);

 private:
  net::Connection::Taken set(ClientSession& from, std::uint64_t request_id, group::Group& group,
                             const GroupOwner& wanted, bool only_first);
  net::Connection::Taken bind(ClientSession& from, std::uint64_t request_id, group::Group& group,
                              ConfigRecord offer, bool keeps_name);
  /// Answers when the record, unless it is empty, and the log before it are committed.
  net::Connection::Taken record(ClientSession& from, std::uint64_t request_id, group::Group& group,
                                const ConfigRecord& change);

  group::Groups& groups_;
  const ClusterView& cluster_;
  LogEndRequests& log_ends_;
};

}  // namespace sluice::serving
