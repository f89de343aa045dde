// The shard of another node at the far end of a connection.
//
// Nodes may have different numbers of shards. So a shard has a connection to each shard of a peer
// with which it has groups in common: to one if the numbers are equal, and to all if they have no
// common divisor. All messages of a group use the same connection.
#pragma once

#include <cstdint>
#include <numeric>
#include <vector>

#include "wire/ids.h"

namespace sluice::replication {

struct Lane {
  ShardId shard{};
  std::uint32_t shards = 1;  // of the peer

  [[nodiscard]] bool carries(GroupId group) const {
    return group.value() % shards == shard.value();
  }
  /// The lowest group of the peer's shard.
  [[nodiscard]] GroupId first_group() const { return GroupId(shard.value()); }
  auto operator<=>(const Lane&) const = default;
};

/// The lanes of one shard to a peer, in ascending order. Precondition: both numbers are above 0.
[[nodiscard]] inline std::vector<Lane> lanes_of(ShardId own, std::uint32_t own_shards,
                                                std::uint32_t peer_shards) {
  const std::uint32_t step = std::gcd(own_shards, peer_shards);
  std::vector<Lane> lanes;
  for (std::uint32_t shard = own.value() % step; shard < peer_shards; shard += step) {
    lanes.push_back({ShardId(shard), peer_shards});
  }
  return lanes;
}

}  // namespace sluice::replication
