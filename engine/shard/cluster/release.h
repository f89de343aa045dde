// Whether a node that was removed from the cluster may stop.
//
// Only the leaders of the groups know. A group may need the node until its new members are
// committed, and the node's own logs never receive the entry that removes it. So this node dials
// the other nodes as before. A shard that does not need it any more refuses it, and names the
// groups that it leads, or that are dormant, and whose members are settled
// (wire::HelloReply.released). Groups that a node was removed from never take it back, so what was
// once said stays true.
//
// One node alone is not believed: `sluice recover` makes a node call all others removed, and if
// that was a mistake, they have to go on. The removal must be in the catalogue that this node
// knows, or so many voters refuse it that the others are no majority with it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <span>
#include <unordered_set>

#include "engine/replication/lane.h"
#include "engine/serving/cluster_view.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

class Release {
 public:
  /// This bit stands for all higher numbers too.
  static constexpr std::uint32_t kLastBit = kFloorGroupNumbersMax;
  [[nodiscard]] static std::uint32_t bit_of(GroupId id, std::uint32_t shards) {
    return std::min(id.value() / shards, kLastBit);
  }

  /// All outlive this.
  Release(const ShardOptions& options, const serving::ClusterView& cluster, Reporter& reporter)
      : options_(options), cluster_(cluster), reporter_(reporter) {}

  /// A node refused this one, because it was removed. True if no group of this shard needs this
  /// node any more.
  ///   released  one bit for each number of the shard that `lane` leads to
  ///   groups    the numbers of this shard that are not deleted
  [[nodiscard]] bool hear(NodeId from, replication::Lane lane,
                          std::span<const std::uint8_t> released, std::span<const GroupId> groups);

 private:
  [[nodiscard]] bool was_removed() const;

  const ShardOptions& options_;
  const serving::ClusterView& cluster_;
  Reporter& reporter_;
  std::set<NodeId> refusing_;
  std::unordered_set<GroupId> released_;
  bool may_stop_ = false;
};

}  // namespace sluice::shard
