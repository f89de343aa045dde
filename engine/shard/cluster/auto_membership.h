// Runs automatic membership (engine/placement/membership.h). Each shard surveys its groups, and
// shard 0 of the leader of group 0 makes the changes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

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
  /// On shard 0: so many nodes are absent that none is replaced, as far as this node can tell.
  [[nodiscard]] bool sees_pause() const { return sees_pause_; }
  void tick();
  void read(Figures& figures) const;

 private:
  [[nodiscard]] bool leads() const;
  void survey_groups();
  void watch_members();
  [[nodiscard]] placement::NodeSet idle_learners() const;
  void watch_fitness();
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
  std::uint64_t next_survey_ns_ = 0;
  std::uint64_t surveyed_revision_ = 0;  // of the catalogue
  std::map<NodeId, std::uint64_t> absent_since_ns_, unable_since_ns_, hung_since_ns_;
  std::map<NodeId, std::uint64_t> outage_seen_ns_;  // when an absent node's zone was last down
  std::optional<placement::NodeSet> voting_;        // by the last complete survey
  bool sees_pause_ = false;
  bool is_paused_ = false;  // and this node leads
  placement::NodeSet dead_, vacated_;
};

}  // namespace sluice::shard
