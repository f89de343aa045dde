// Trims the logs that this node leads, by their retention (engine/group/retention.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/group/retention.h"
#include "engine/upkeep/cluster_clock.h"
#include "engine/upkeep/consumer_floors.h"
#include "engine/upkeep/history_expiry.h"

namespace sluice::upkeep {

class Expiry {
 public:
  /// Returns how far standbys let a trim to this index go, and asks them to come further.
  using StandbyLimit = std::function<Index(const group::Group&, Index)>;

  /// All references outlive this.
  Expiry(const ClusterClock& clock, storage::GroupCommit& commit, group::Groups& groups,
         ConsumerFloors& consumers, StandbyLimit standby_limit)
      : clock_(clock),
        commit_(commit),
        groups_(groups),
        consumers_(consumers),
        standby_limit_(std::move(standby_limit)) {}

  /// This node leads the group, and its log may have grown.
  void note_active(group::Group& group) {
    if (!std::exchange(group.expiry_due, true)) active_.push_back(group.id);
  }
  /// True if half a segment was written since look_at_active(). Under load a trim once a second
  /// would free more files than the node keeps as spares, and it would have to make new ones.
  [[nodiscard]] bool log_has_grown() const;
  /// Once a second, and when log_has_grown().
  void look_at_active();
  /// Groups at rest only get older. Once a second: each has its turn within 16 seconds. One
  /// that has waited for an unfolding has it at once, before its entries are folded again.
  void look_at_resting();
  /// The same for one group, which may be idle. Precondition: this node leads it.
  void look_at(group::Group& group);
  /// True if a leader would append something.
  [[nodiscard]] bool is_due(const group::Group& group);

 private:
  [[nodiscard]] Retention rule_of(const group::Group& group) const;
  [[nodiscard]] bool lacks_time(const group::Group& group, std::uint64_t age_ns) const;
  [[nodiscard]] Index last_to_delete(const group::Group& group);
  void date_last_entries(group::Group& group, std::uint64_t age_ns);
  void await_unfolding(const group::Group& group, Index index);

  const ClusterClock& clock_;
  storage::GroupCommit& commit_;
  group::Groups& groups_;
  ConsumerFloors& consumers_;
  StandbyLimit standby_limit_;
  HistoryExpiry history_{groups_};
  std::size_t next_ = 0;  // the group whose turn is first
  std::set<GroupId> awaiting_;
  std::vector<GroupId> active_;        // those with Group::expiry_due
  std::uint64_t looked_at_bytes_ = 0;  // CommitCounters::bytes_written at the last look_at_active()
};

}  // namespace sluice::upkeep
