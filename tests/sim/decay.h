// Rot on the disks of all nodes, at different places. Each batch is only ever hit on one node, and
// only while the summary of its segment is intact. So nothing may be lost, and no node may stop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "segments/group_index.h"
#include "tests/sim/node.h"
#include "tests/sim/random.h"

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

  /// A segment that was hit, and in which its node still has records. Empty: there is none.
  [[nodiscard]] std::string still_in_use(std::span<const std::unique_ptr<Node>> nodes) const;

 private:
  enum class Hit : std::uint8_t { kSegment, kSummary };

  std::string strike_digest(Node& node, ShardId shard, Epoch epoch);

  Random random_;
  std::uint32_t groups_;
  std::map<std::tuple<NodeId, ShardId, Epoch>, Hit> hits_;
};

}  // namespace sluice::sim
