#include "engine/shard/cluster/release.h"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace sluice::shard {

bool Release::hear(NodeId from, replication::Lane lane, std::span<const std::uint8_t> released,
                   std::span<const GroupId> groups) {
  if (may_stop_) return true;
  refusing_.insert(from);
  bool all = true;
  for (const GroupId id : groups) {
    const std::size_t bit = bit_of(id, lane.shards);
    if (lane.carries(id) && bit / 8 < released.size() && (released[bit / 8] >> (bit % 8) & 1) != 0)
      released_.insert(id);
    all &= released_.contains(id);
  }
  if (!all) return false;
  if (!was_removed()) return false;
  may_stop_ = true;
  // The last shard says it for the node.
  if (--options_.node->shards_needed > 0) return true;
  reporter_.tell_now(
      {Notice::Level::kWarning, "may_stop",
       "this node was removed from the cluster, and no group needs it any more: stop "
       "it. To use its machine again, start it with an empty directory and --join or --seeds"});
  return true;
}

bool Release::was_removed() const {
  if (cluster_.members()->was_removed(options_.identity.node)) return true;
  const std::vector<NodeId>& voters = cluster_.voters().voters;
  const auto others = static_cast<std::size_t>(
      std::ranges::count_if(voters, [this](NodeId node) { return !refusing_.contains(node); }));
  return others <= voters.size() / 2;
}

}  // namespace sluice::shard
