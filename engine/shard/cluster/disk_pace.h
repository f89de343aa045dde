// How long the disks of this shard and of its peers take. Does no IO, and reads no clock.
//
// An election and a commit wait for the disks of a majority, so Raft's time-outs follow these
// (engine/raft/README.md, "Slow disks"). Each shard names two times in its answers: that of its
// completed flushes, and the age of the operation that it waits for. The second one is the only
// news when all disks have just become slow.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "engine/raft/conditions.h"
#include "engine/raft/configuration.h"
#include "engine/replication/lane.h"
#include "engine/storage/flush_time.h"
#include "wire/ids.h"

namespace sluice::shard {

class DiskPace {
 public:
  struct Options {
    NodeId self;
    std::uint32_t tick_ms = 0;
    std::uint32_t election_ms = 0;
  };
  /// A time that is too short to change a time-out is 0.
  struct Times {
    std::uint32_t flush_ms = 0;
    std::uint32_t wait_ms = 0;
    bool operator==(const Times&) const = default;
  };

  explicit DiskPace(const Options& options) : options_(options) {}

  /// Once per tick. `is_blocked` and `is_full`: as in storage::GroupCommit.
  void look(const storage::DiskTimes& times, bool is_blocked, bool is_full,
            std::uint64_t passed_ticks);
  /// The link to this shard of `peer` is up. A new link has no times yet.
  void hear(NodeId peer, replication::Lane lane, Times times);
  void on_link_down(NodeId peer, replication::Lane lane);

  /// For the peers.
  [[nodiscard]] Times own() const { return own_; }
  /// False: all disks are fast.
  [[nodiscard]] bool has_times() const { return own_ != Times{} || slow_links_ != 0; }
  [[nodiscard]] raft::Flushes of(GroupId group, const raft::Configuration& members) const {
    return has_times() ? of_voters(group, members) : raft::Flushes{};
  }

  /// For how long this disk has been blocked, beyond what its slow flushes explain.
  [[nodiscard]] std::uint64_t overdue_ticks() const { return overdue_ticks_; }
  /// The same for a group. Slow flushes excuse nothing if a majority of its voters is fast.
  [[nodiscard]] std::uint64_t overdue_ticks(const raft::Flushes& group) const {
    return group.majority_ticks == 0 ? blocked_ticks_ : overdue_ticks_;
  }
  /// It is overdue by three election time-outs, and by at least a second.
  [[nodiscard]] bool is_hung() const { return is_hung_; }
  /// Its writes take storage::kSlowWriteNs, and have not fallen below half of that since. Those of
  /// the other nodes may take as long.
  [[nodiscard]] bool is_slow() const { return is_slow_; }

 private:
  struct Link {
    NodeId peer;
    replication::Lane lane;
    Times times;
  };

  [[nodiscard]] raft::Flushes of_voters(GroupId group, const raft::Configuration& members) const;
  [[nodiscard]] raft::Flushes of_set(GroupId group, std::span<const NodeId> voters) const;
  /// nullptr: the node is not connected.
  [[nodiscard]] const Times* times_of(NodeId node, GroupId group) const;
  [[nodiscard]] std::uint32_t notable_ms(std::uint64_t ns) const;

  Options options_;
  Times own_;
  std::vector<Link> links_;       // those that are up, by peer
  std::uint32_t slow_links_ = 0;  // that have times
  std::uint64_t blocked_ticks_ = 0, overdue_ticks_ = 0;
  bool is_hung_ = false, is_slow_ = false;
};

}  // namespace sluice::shard
