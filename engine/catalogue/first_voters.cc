#include "engine/catalogue/first_voters.h"

#include <algorithm>
#include <array>
#include <numeric>

namespace sluice::catalogue {
namespace {

/// The output function of SplitMix64. Different arguments give different results.
std::uint64_t mixed(std::uint64_t block, std::uint32_t number) {
  std::uint64_t x = (block << 32 | number) + 0x9E3779B97F4A7C15u;
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9u;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EBu;
  return x ^ (x >> 31);
}

struct Seat {
  NodeId node;
  std::uint8_t zone = 0;
  std::uint32_t rank = 0;  // within the zone
};

/// The zones take turns in this ring.
std::vector<Seat> ring_of(const GroupRange& range, std::uint64_t block) {
  std::vector<Seat> ring;
  for (std::size_t i = 0; i < range.voters.size(); ++i)
    ring.push_back({range.voters[i], range.zones[i]});
  std::ranges::sort(ring, {}, [&](const Seat& seat) { return mixed(block, seat.node.value()); });
  std::array<std::uint32_t, 256> seen{};
  for (Seat& seat : ring) seat.rank = seen[seat.zone]++;
  std::ranges::sort(ring, {}, [&](const Seat& seat) {
    return std::pair(seat.rank, mixed(block, ~std::uint32_t{seat.zone}));
  });
  return ring;
}

}  // namespace

std::vector<NodeId> spread_voters(const GroupRange& range, GroupId group) {
  const std::size_t count = range.voters.size(), replicas = range.replicas;
  const std::vector<Seat> ring = ring_of(range, group.value() / count);
  // Each group begins behind the one before. The shift lets each seat begin once in a block.
  const std::size_t taken = group.value() % count * replicas;
  const std::size_t begin = taken + taken / std::lcm(count, replicas);
  std::vector<NodeId> voters;
  std::array<std::size_t, 256> in_zone{};
  for (std::size_t step = 0; voters.size() < replicas; ++step) {
    const Seat& seat = ring[(begin + step) % count];
    if (in_zone[seat.zone] > step / count || std::ranges::count(voters, seat.node) != 0) continue;
    ++in_zone[seat.zone];
    voters.push_back(seat.node);
  }
  std::ranges::sort(voters);
  return voters;
}

GroupRange placed_range(const Catalogue& catalogue, std::vector<NodeId> nodes,
                        std::uint32_t replicas) {
  GroupRange range{
      .first = {}, .voters = std::move(nodes), .replicas = static_cast<std::uint8_t>(replicas)};
  for (const NodeId node : range.voters) {
    const auto first = std::ranges::find_if(
        range.voters, [&](NodeId other) { return catalogue.share_zone(node, other); });
    range.zones.push_back(static_cast<std::uint8_t>(first - range.voters.begin()));
  }
  return range;
}

}  // namespace sluice::catalogue
