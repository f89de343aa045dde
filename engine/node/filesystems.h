// The filesystems below the shards of a node, and their space. Any thread may ask.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "wire/ids.h"

namespace sluice {

/// The space for users other than root, as df(1) shows it. Zeros: not known.
struct Space {
  std::uint64_t size_bytes = 0, free_bytes = 0;

  /// Returns the space in which so many used bytes count as free.
  [[nodiscard]] Space with_freed(std::uint64_t bytes) const;
  /// Rounds up.
  [[nodiscard]] std::uint32_t used_percent() const;
};

[[nodiscard]] Space space_at(const std::string& path);

/// Returns the one with the smallest free fraction.
[[nodiscard]] Space fullest_of(std::span<const Space> spaces);

/// A filesystem, and the number of shards on it.
struct SharedSpace {
  Space space;
  std::uint32_t shards = 0;
};
/// Shards grow alike, and cannot use the space of another filesystem. Returns the sizes of a single
/// filesystem that would fill at the same time as the first one of these.
[[nodiscard]] Space usable_space(std::span<const SharedSpace> all);

class Filesystems {
 public:
  Filesystems() = default;
  /// `folders` has a path for each shard. One that is missing counts as `data_dir`.
  Filesystems(const std::string& data_dir, const std::vector<std::string>& folders);

  /// From now on, what `bytes_on` returns for a filesystem counts as free there.
  void count_as_free(std::function<std::uint64_t(std::uint32_t device)> bytes_on) {
    reclaimable_ = std::move(bytes_on);
  }

  /// Filesystems are numbered from 0, in the order of their first shards.
  [[nodiscard]] std::uint32_t device_of(ShardId shard) const { return devices_[shard.value()]; }
  [[nodiscard]] Space space_of(ShardId shard) const { return space_on(device_of(shard)); }
  /// Returns how many shards lie on other filesystems than `data_dir`.
  [[nodiscard]] std::uint32_t shards_elsewhere() const { return shards_elsewhere_; }
  /// The filesystem of `data_dir` counts even if it has no shard.
  [[nodiscard]] Space fullest() const;
  [[nodiscard]] Space usable() const;
  /// Returns the usable size, and makes it look as full as the fullest filesystem.
  [[nodiscard]] Space for_planner() const;

 private:
  [[nodiscard]] Space space_on(std::uint32_t device) const;

  std::function<std::uint64_t(std::uint32_t)> reclaimable_;
  std::vector<std::string> paths_;      // by device, and then `data_dir` if none of them has it
  std::vector<std::uint32_t> devices_;  // by shard
  std::uint32_t shards_elsewhere_ = 0;
};

}  // namespace sluice
