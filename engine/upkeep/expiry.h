// Trims the logs that this node leads, by their retention (engine/group/retention.h).
#pragma once

#include <cstddef>
#include <set>

#include "engine/group/groups.h"
#include "engine/group/retention.h"
#include "engine/upkeep/cluster_clock.h"

namespace sluice::shard {

class Expiry {
 public:
  /// `configured`: for groups without a rule of their own. The others outlive this.
  Expiry(const Retention& configured, const ClusterClock& clock, storage::GroupCommit& commit,
         group::Groups& groups)
      : configured_(configured), clock_(clock), commit_(commit), groups_(groups) {}

  /// Once a second for each group that is awake. Precondition: this node leads it.
  void look_at(group::Group& group);
  /// Groups at rest only get older. Once a second: each has its turn within 16 seconds. One
  /// that has waited for an unfolding has it at once, before its entries are folded again.
  void look_at_resting();

 private:
  void await_unfolding(const group::Group& group, Index index);

  Retention configured_;
  const ClusterClock& clock_;
  storage::GroupCommit& commit_;
  group::Groups& groups_;
  std::size_t next_ = 0;  // the group whose turn is first
  std::set<GroupId> awaiting_;
};

}  // namespace sluice::shard
