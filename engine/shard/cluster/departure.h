// Delays an orderly stop that would cost a group its quorum, until a spare has taken over from the
// absent voter (placement/README.md, "Nodes that stop"). Each shard judges its own groups, and all
// go on serving until the last one is relieved.
#pragma once

#include <cstdint>

#include "engine/group/groups.h"
#include "engine/shard/cluster/auto_membership.h"
#include "engine/shard/cluster/fitness_watch.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/reporter.h"

namespace sluice::shard {

class Departure {
 public:
  /// Half of the time that `sluice serve` and the chart allow for a stop.
  static constexpr std::uint64_t kWaitNsMax = 30'000'000'000;

  /// All outlive this.
  Departure(io::Io& io, const ShardOptions& options, const Members& members, group::Groups& groups,
            const FitnessWatch& fitness, const AutoMembership& membership, Reporter& reporter)
      : io_(io),
        options_(options),
        members_(members),
        groups_(groups),
        fitness_(fitness),
        membership_(membership),
        reporter_(reporter) {}

  /// Once per tick, and when the shard is woken. It answers VitalsBoard::set_asked_to_stop() with
  /// allow_stop().
  void look();
  /// See Vitals::awaits_relief.
  [[nodiscard]] bool awaits_relief() const { return awaits_relief_; }

 private:
  [[nodiscard]] bool may_be_relieved() const;
  [[nodiscard]] bool is_held_back() const;
  void report();

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  const FitnessWatch& fitness_;
  const AutoMembership& membership_;
  Reporter& reporter_;
  std::uint64_t deadline_ns_ = 0;  // 0: it is not asked to stop
  std::uint64_t next_ns_ = 0;
  bool awaits_relief_ = false;
  bool is_reported_ = false;
};

}  // namespace sluice::shard
