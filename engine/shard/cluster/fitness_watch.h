// The vitals of all nodes (wire/fitness.h), as one shard knows them. Each node watches itself, and
// tells its peers of each change.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/members.h"
#include "wire/fitness.h"

namespace sluice::shard {

class FitnessWatch {
 public:
  /// All outlive this.
  FitnessWatch(io::Io& io, const ShardOptions& options, Members& members, group::Groups& groups)
      : io_(io), options_(options), members_(members), groups_(groups) {}

  /// `own`: what the caller knows of this shard. The state of its groups is added here.
  void tick(Vitals own);
  /// The shard stops, perhaps without a further tick.
  void stop();
  /// Once per tick for each connection that a peer has dialled.
  void tell(replication::PeerSession& to) const;
  void hear(NodeId peer, std::uint32_t bits);
  /// A peer is taken to be well until it says otherwise, as one of version 0.5.0 never does.
  void forget(NodeId peer) { hear(peer, bits_of({})); }

  /// The result has no sizes.
  [[nodiscard]] Vitals of(NodeId node) const;
  /// This node works, and so does a majority of the cluster's voters.
  [[nodiscard]] bool works_with_majority() const;
  [[nodiscard]] const Vitals& of_shard() const { return own_; }
  /// For how long the disk of this shard has hung.
  [[nodiscard]] std::uint64_t hung_ns() const {
    return own_.disk_hangs ? io_.now_ns() - hung_since_ns_ : 0;
  }

 private:
  void look_at_groups();

  io::Io& io_;
  const ShardOptions& options_;
  Members& members_;
  group::Groups& groups_;
  Vitals own_;
  std::uint32_t node_bits_ = bits_of({});
  std::map<NodeId, Vitals> peers_;  // without those that are well
  std::uint64_t hung_since_ns_ = 0, next_look_ns_ = 0;
  /// Entries that were committed at `lacked_ns_`, and that this node still lacks.
  std::vector<std::pair<GroupId, Index>> lacked_;
  std::uint64_t lacked_ns_ = 0;
};

}  // namespace sluice::shard
