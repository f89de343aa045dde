// Removes the archived entries that are beyond the local limits of their logs. Each node does so
// for its own copies, so it appends nothing and needs no leader.
#pragma once

#include <cstdint>

#include "engine/group/groups.h"
#include "engine/upkeep/cluster_clock.h"

namespace sluice::upkeep {

class Evictor {
 public:
  /// Both outlive this.
  Evictor(const ClusterClock& clock, group::Groups& groups) : clock_(clock), groups_(groups) {}

  /// Once a second. The cursor brings the idle groups to look_at().
  void look_at_those_in_use(std::uint64_t now_ns);
  void look_at(group::Group& group);

 private:
  const ClusterClock& clock_;
  group::Groups& groups_;
  std::uint64_t next_ns_ = 0;
};

}  // namespace sluice::upkeep
