// Runs automatic membership (engine/placement/membership.h). Each shard surveys its groups, and
// shard 0 of the leader of group 0 makes the changes.
#pragma once

#include <cstdint>
#include <map>

#include "engine/group/groups.h"
#include "engine/placement/membership.h"
#include "engine/serving/members.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/cluster/orders.h"
#include "engine/shard/common/reporter.h"
#include "wire/figures.h"

namespace sluice::shard {

class AutoMembership {
 public:
  /// All outlive this.
  AutoMembership(io::Io& io, const ShardOptions& options, const Members& members,
                 group::Groups& groups, serving::MemberRequests& requests, Orders& orders,
                 Reporter& reporter)
      : io_(io),
        options_(options),
        members_(members),
        groups_(groups),
        requests_(requests),
        orders_(orders),
        reporter_(reporter) {}

  [[nodiscard]] bool is_on() const;
  void tick();
  void read(Figures& figures) const;

 private:
  [[nodiscard]] bool leads() const;
  void survey_groups();
  void watch_members();
  void watch_disks();
  [[nodiscard]] placement::ClusterFacts facts() const;
  void plan();
  void report_pause(bool is_paused);
  void report_dead(const placement::NodeSet& dead);

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  serving::MemberRequests& requests_;
  Orders& orders_;
  Reporter& reporter_;
  std::uint64_t next_ns_ = 0;
  std::map<NodeId, std::uint64_t> absent_since_ns_, unable_since_ns_;
  bool is_paused_ = false;
  placement::NodeSet dead_;
};

}  // namespace sluice::shard
