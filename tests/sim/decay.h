// Rot on the disks of all nodes, at different places. Each batch is only ever hit on one node, and
// only while the front of its segment's summary is intact. So nothing may be lost, and no node may
// stop or give up its vote.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "engine/simulator/node.h"
#include "engine/simulator/random.h"
#include "segments/group_index.h"

namespace sluice::sim {

/// The batch with this index, also if it is folded: then as the node's disk has it. Nothing: the
/// log lacks it, or its summary or digest is damaged.
[[nodiscard]] std::optional<segments::GroupIndex::Entry> find_batch(Node& node,
                                                                    const group::Group& group,
                                                                    Index index);

class Decay {
 public:
  Decay(Random random, std::uint32_t groups) : random_(random), groups_(groups) {}

  /// Flips a bit of an old batch that all nodes have, or of a summary or digest. Returns what was
  /// hit; empty if it has found no such batch.
  std::string strike(std::span<const std::unique_ptr<Node>> nodes);

  /// Flips a bit of a prepared segment, if the node is down after a clean stop. Returns the same.
  std::string strike_stopped(Node& node);

  /// A segment that was hit, and in which its node still has records. Empty: there is none.
  [[nodiscard]] std::string still_in_use(std::span<const std::unique_ptr<Node>> nodes) const;

 private:
  enum class Hit : std::uint8_t {
    kSegment,
    kSummary,
    kBoth,  // headers of batches, and their runs in the summary
  };

  std::string strike_digest(Node& node, ShardId shard, Epoch epoch);
  std::string strike_both(Node& node, ShardId shard, GroupId group,
                          const segments::GroupIndex::Entry& batch);
  std::string remove_index(Node& node, ShardId shard);

  Random random_;
  std::uint32_t groups_;
  std::map<std::tuple<NodeId, ShardId, Epoch>, Hit> hits_;
  std::set<NodeId> without_index_;  // nothing else hits these nodes
};

}  // namespace sluice::sim
