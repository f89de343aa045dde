// How many nodes have a partition (docs/kafka/placement.md). It asks the cluster once for each
// fact, so keep it only for one request. Its functions throw Refusal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "tools/listeners/kafka/control/cluster.h"

namespace sluice::kafka {

class Replication {
 public:
  static constexpr std::uint32_t kOnAllNodes = 0;

  explicit Replication(Cluster& cluster) : cluster_(cluster) {}

  /// Returns the highest --kafka-replicas of the members, or kOnAllNodes.
  [[nodiscard]] std::uint32_t minimum(const View& view);
  /// Returns 3, 5, 7 or kOnAllNodes for a new topic. `factor`: of its client, or -1.
  [[nodiscard]] std::uint32_t choose(const View& view, std::int32_t factor);
  /// Returns those of the first partition, after its move. Kafka's tools take them for the topic's.
  [[nodiscard]] std::uint32_t of(const Topic& topic);
  /// The same for new partitions. It does not guess if the first one has no leader.
  [[nodiscard]] std::uint32_t to_grow(const Topic& topic);
  /// Returns the number of nodes that vote in such a partition.
  [[nodiscard]] std::size_t voters(std::uint32_t replicas = kOnAllNodes);

 private:
  [[nodiscard]] const std::vector<client::Member>& members();

  Cluster& cluster_;
  std::vector<client::Member> members_;
  std::optional<std::map<GroupId, GroupReport>> placed_;
};

}  // namespace sluice::kafka
