// How many neighbours of a group each node has. Neighbours are groups with nearby numbers.
//
// The partitions of a topic have consecutive numbers. So each topic spreads evenly if neighbours
// avoid each other, and the planner needs no list of topics.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace sluice::placement {

class Crowding {
 public:
  Crowding() = default;
  /// `wishes`: one for each placed group, in order. Bit i stands for host i.
  Crowding(std::size_t hosts, std::span<const std::uint64_t> wishes);

  /// Returns the groups of the host near this position. The group at the position counts as 1, and
  /// the others count less with their distance.
  [[nodiscard]] double around(std::size_t position, std::size_t host) const {
    return sums_[host * groups_ + position] * unit_;
  }
  /// `copies`: 1 if the host gains the group at this position, and -1 if it loses it.
  void add(std::size_t position, std::size_t host, int copies);

 private:
  std::size_t groups_ = 0;
  std::vector<std::int32_t> weights_;  // by distance
  double unit_ = 0;
  std::vector<std::int32_t> sums_;  // by host, then by position
};

}  // namespace sluice::placement
