// Which groups the cluster's fsync setting makes demand `always` (raft/durability.cc).
//
// A setting does not reach a node that is cut off, and that node would go on acknowledging from
// memory. So each leader writes the demand into the log of its group.
#pragma once

#include <cstdint>

#include "engine/group/group.h"

namespace sluice::group {

struct ClusterDemand {
  enum class Scope : std::uint8_t {
    kNone,           // the cluster has no such setting
    kState,          // a weak policy: group 0, offsets, PostgreSQL's logs, and state machines
    kAllButScratch,  // a trial weakens the policy, which is meant for a benchmark's groups alone
    kAll,            // always
  };
  Scope scope{};
  // These are of the catalogue.
  GroupId offsets_group{};
  std::uint64_t fsync_revision = 0, revision = 0;

  [[nodiscard]] bool covers(const Group& group) const;
  /// True if settle() has something to do.
  [[nodiscard]] bool is_due(const Group& group) const;
  /// True if the configuration has this demand, and no leader with an older catalogue can end it.
  [[nodiscard]] bool is_confirmed_by(const raft::Configuration& configuration) const {
    return configuration.demand.by_cluster && configuration.revision >= fsync_revision;
  }
  /// For a group that this node leads: begins the change that its log needs. True: there is one,
  /// so visit the group, and call this again with the next tick.
  [[nodiscard]] bool settle(Group& group) const;
  /// Returns the demands that are committed, and that no later entry ends.
  [[nodiscard]] raft::Demand in_force(const Group& group) const;
};

}  // namespace sluice::group
