#include "engine/node/filesystems.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <optional>

namespace sluice {
namespace {

std::optional<dev_t> device_at(const std::string& path) {
  struct stat about{};
  return ::stat(path.c_str(), &about) == 0 ? std::optional(about.st_dev) : std::nullopt;
}

/// An unknown space counts as empty.
double free_fraction(const Space& space) {
  if (space.size_bytes == 0) return 2;
  return static_cast<double>(space.free_bytes) / static_cast<double>(space.size_bytes);
}

}  // namespace

Space Space::with_freed(std::uint64_t bytes) const {
  return {size_bytes, std::min(size_bytes, free_bytes + bytes)};
}

std::uint32_t Space::used_percent() const {
  if (size_bytes == 0) return 0;
  return static_cast<std::uint32_t>(((size_bytes - free_bytes) * 100 + size_bytes - 1) /
                                    size_bytes);
}

Space space_at(const std::string& path) {
  std::error_code error;
  const auto space = std::filesystem::space(path, error);
  // Some filesystems name no size at all.
  if (error || space.capacity == 0) return {};
  return {space.capacity - space.free + space.available, space.available};
}

Space fullest_of(std::span<const Space> spaces) {
  return spaces.empty() ? Space{} : std::ranges::min(spaces, {}, free_fraction);
}

Space usable_space(std::span<const SharedSpace> all) {
  std::uint64_t shards = 0;
  for (const SharedSpace& each : all) shards += each.shards;
  std::optional<Space> least;
  for (const auto& [space, own_shards] : all) {
    if (own_shards == 0 || space.size_bytes == 0) continue;
    const Space scaled{space.size_bytes * shards / own_shards,
                       space.free_bytes * shards / own_shards};
    if (!least) least = scaled;
    least = {std::min(least->size_bytes, scaled.size_bytes),
             std::min(least->free_bytes, scaled.free_bytes)};
  }
  return least.value_or(Space{});
}

Filesystems::Filesystems(const std::string& data_dir, const std::vector<std::string>& folders) {
  const dev_t first = device_at(data_dir).value_or(0);
  std::vector<dev_t> ids;
  for (const std::string& folder : folders) {
    const dev_t id = device_at(folder).value_or(first);
    shards_elsewhere_ += id != first;
    devices_.push_back(static_cast<std::uint32_t>(std::ranges::find(ids, id) - ids.begin()));
    if (devices_.back() < ids.size()) continue;
    ids.push_back(id);
    paths_.push_back(id == first ? data_dir : folder);
  }
  if (std::ranges::count(ids, first) == 0) paths_.push_back(data_dir);
}

Space Filesystems::space_on(std::uint32_t device) const {
  const bool has_shards = std::ranges::count(devices_, device) != 0;
  return space_at(paths_[device]).with_freed(reclaimable_ && has_shards ? reclaimable_(device) : 0);
}

Space Filesystems::fullest() const {
  std::vector<Space> spaces;
  for (std::uint32_t i = 0; i < paths_.size(); ++i) spaces.push_back(space_on(i));
  return fullest_of(spaces);
}

Space Filesystems::usable() const {
  std::vector<SharedSpace> all;
  for (std::uint32_t i = 0; i < paths_.size(); ++i) all.push_back({space_on(i)});
  for (const std::uint32_t device : devices_) ++all[device].shards;
  return usable_space(all);
}

Space Filesystems::for_planner() const {
  const Space worst = fullest();
  if (paths_.size() == 1 || worst.size_bytes == 0) return worst;
  const std::uint64_t size_bytes = usable().size_bytes;
  return {size_bytes,
          static_cast<std::uint64_t>(static_cast<double>(size_bytes) * free_fraction(worst))};
}

}  // namespace sluice
