// Ends the time in which a node is new, by the rules of placement/arrival.h. Each shard judges its
// own groups, and shard 0 concludes.
#pragma once

#include <cstdint>

#include "engine/group/groups.h"
#include "engine/placement/arrival.h"
#include "engine/shard/cluster/fitness_watch.h"
#include "engine/shard/cluster/members.h"

namespace sluice::shard {

/// Until an entry of its own term is committed, a leader does not know the commit index itself.
[[nodiscard]] bool lacks_committed(const group::Group& group);

class ArrivalWatch {
 public:
  /// All outlive this.
  ArrivalWatch(io::Io& io, const ShardOptions& options, const Members& members,
               group::Groups& groups, const FitnessWatch& fitness)
      : io_(io), options_(options), members_(members), groups_(groups), fitness_(fitness) {}

  /// Once per tick while the shard is admitted.
  void tick();
  /// For each newer catalogue: by the next tick the node may have caught up, and seem ready.
  void look_for_successor();

 private:
  [[nodiscard]] bool can_act() const;
  [[nodiscard]] placement::Prospect prospect();

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  const FitnessWatch& fitness_;
  std::uint64_t next_ns_ = 0;
  std::uint64_t awaited_ns_ = 0;  // without a break
  bool knows_successors_ = options_.shard != ShardId(0);
  bool has_caught_up_ = false;  // once: under load, some group always lacks its newest entries
};

}  // namespace sluice::shard
