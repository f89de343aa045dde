// Decides which data directory holds the stream of each shard.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace sluice::storage {

/// `now` has the number of the directory for each shard. Returns the numbers that give all
/// directories equally many shards, with the fewest moves. Neighbours get different directories
/// where that costs no move, because a node with few groups uses only its first shards.
[[nodiscard]] inline std::vector<std::uint32_t> spread_shards(std::span<const std::uint32_t> now,
                                                              std::uint32_t directories) {
  const auto shards = static_cast<std::uint32_t>(now.size());
  std::vector<std::uint32_t> room(directories);
  for (std::uint32_t shard = 0; shard < shards; ++shard) ++room[shard % directories];
  std::vector<std::optional<std::uint32_t>> chosen(shards);
  const auto offer = [&](std::uint32_t shard, std::uint32_t number) {
    if (chosen[shard] || number >= directories || room[number] == 0) return;
    chosen[shard] = number;
    --room[number];
  };
  for (std::uint32_t shard = 0; shard < shards; ++shard) {
    if (now[shard] == shard % directories) offer(shard, now[shard]);
  }
  for (std::uint32_t shard = 0; shard < shards; ++shard) offer(shard, now[shard]);
  std::vector<std::uint32_t> numbers;
  for (std::uint32_t shard = 0; shard < shards; ++shard) {
    for (std::uint32_t step = 0; !chosen[shard]; ++step) offer(shard, (shard + step) % directories);
    numbers.push_back(*chosen[shard]);
  }
  return numbers;
}

}  // namespace sluice::storage
