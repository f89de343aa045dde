// The messages of the planner: the disks of all nodes go to the leader of group 0, and its orders
// to the leaders of the groups.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/placement/planner.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/fitness_watch.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/reporter.h"
#include "wire/placement.h"

namespace sluice::shard {

/// Returns the members that were not removed, without their disks.
[[nodiscard]] std::vector<placement::Node> nodes_for_placement(const Members& members);

class Orders {
 public:
  /// All outlive this.
  Orders(io::Io& io, const ShardOptions& options, const Members& members, group::Groups& groups,
         const FitnessWatch& fitness, replication::PeerSessions& sessions, Reporter& reporter)
      : io_(io),
        options_(options),
        members_(members),
        groups_(groups),
        fitness_(fitness),
        sessions_(sessions),
        reporter_(reporter) {}

  /// Runs the planner on the leader of group 0, and sends the orders of the PlacementBoard.
  void tick();
  /// False: the message makes no sense.
  [[nodiscard]] bool hear(NodeId from, const wire::PeerMessages& messages);
  /// On shard 0 of the leader of group 0: the vitals with the disk. A node that follows group 0
  /// tells its disk every second, and counts as absent otherwise.
  [[nodiscard]] Vitals vitals_of(NodeId node) const;
  /// The planner moves the groups of these nodes away, as if they were drained.
  void set_vacated(std::set<NodeId> nodes) { vacated_ = std::move(nodes); }
  /// Logs the move that the committed wish of a client begins, if any.
  void report_wish(const group::Group& group);

 private:
  struct Disk {
    wire::DiskSpace space;
    std::uint64_t heard_ns = 0;
  };

  void plan();
  [[nodiscard]] std::vector<placement::Node> nodes_with_disks() const;
  void report_move(GroupId group, std::vector<NodeId> from, std::vector<NodeId> to,
                   const char* reason);
  void follow(const MoveOrder& order);
  void tell_disk();
  void send(NodeId to, GroupId group, const MoveOrder* order, const wire::DiskSpace* disk);

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  const FitnessWatch& fitness_;
  replication::PeerSessions& sessions_;
  Reporter& reporter_;
  std::map<NodeId, Disk> disks_;
  std::set<NodeId> vacated_;
  std::uint64_t next_disk_ns_ = 0;
  std::optional<placement::Planner> planner_;
};

}  // namespace sluice::shard
