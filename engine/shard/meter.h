// Reads the figures of a shard (wire/figures.h) from its parts. It works only when somebody asks.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "engine/shard/cluster/auto_membership.h"
#include "engine/shard/cluster/certificate_watch.h"
#include "engine/shard/cluster/disk_pace.h"
#include "engine/shard/cluster/fitness_watch.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/cluster/slow_disk.h"
#include "engine/shard/inbound/connections.h"
#include "engine/shard/inbound/hellos.h"
#include "engine/state/states.h"
#include "engine/upkeep/cluster_clock.h"
#include "engine/upkeep/upkeep.h"
#include "wire/figures.h"

namespace sluice::shard {

class Meter {
 public:
  /// All outlive the meter.
  struct Parts {
    io::Io& io;
    const ShardOptions& options;
    storage::GroupCommit& commit;
    group::Groups& groups;
    const Members& members;
    serving::ClientRequests& requests;
    const Connections& connections;
    const upkeep::Upkeep& upkeep;
    const Hellos& hellos;
    const Admission& admission;
    const Reporter& reporter;
    const CertificateWatch& certificates;
    const SlowDisk& slow_disk;
    const upkeep::ClusterClock& clock;
    const DiskPace& disk_pace;
    const state::States& states;
    const AutoMembership& auto_membership;
    const FitnessWatch& fitness;
  };
  explicit Meter(const Parts& parts) : parts_(parts), start_ns_(parts.io.now_ns()) {}

  /// Visits the groups that do not rest (group/tally.h), and the placed ones.
  [[nodiscard]] Figures read();

 private:
  /// What earlier readings saw of a follower that is behind in a group.
  struct Lag {
    Index lacked;  // it lacked this entry at lacked_ns
    std::uint64_t lacked_ns = 0;
    std::uint64_t abreast_ns = 0;  // it lacked nothing then; 0: never seen so
  };
  using Lags = std::map<std::pair<GroupId, NodeId>, Lag>;

  void read_storage(Figures& figures) const;
  void read_clients(Figures& figures) const;
  void read_members(Figures& figures) const;
  void read_conditions(Figures& figures) const;
  void read_lost_runs(Figures& figures) const;
  void read_groups(Figures& figures);
  void read_placed_groups(Figures& figures) const;
  void read_share(Figures& figures) const;
  void read_tolerance(Figures& figures) const;
  [[nodiscard]] bool reaches_majority(const group::Group& group) const;
  void read_lag(const group::Group& group, NodeId peer, const Lags& before, Figures& figures);

  Parts parts_;
  std::uint64_t start_ns_;
  std::uint64_t read_ns_ = 0;  // of the reading before
  Lags lags_;
};

}  // namespace sluice::shard
