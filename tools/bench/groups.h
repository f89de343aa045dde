// The groups that get a load. The load counts them from 0, whatever their numbers in the cluster.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "wire/ids.h"

namespace sluice::tools {

class BenchGroups {
 public:
  /// Each position is the group of that number.
  BenchGroups() = default;
  /// Precondition: the numbers rise.
  explicit BenchGroups(std::vector<GroupId> ids) : ids_(std::move(ids)) {}

  [[nodiscard]] GroupId at(std::size_t position) const {
    return ids_.empty() ? GroupId(static_cast<std::uint32_t>(position)) : ids_[position];
  }

  /// Returns nothing if `group` is not among the first `count` groups.
  [[nodiscard]] std::optional<std::size_t> position_of(GroupId group, std::size_t count) const {
    const auto position =
        ids_.empty()
            ? std::size_t{group.value()}
            : static_cast<std::size_t>(std::ranges::lower_bound(ids_, group) - ids_.begin());
    if (position >= count || at(position) != group) return {};
    return position;
  }

  /// Returns the first `count` groups.
  [[nodiscard]] std::vector<GroupId> first(std::size_t count) const {
    std::vector<GroupId> ids;
    for (std::size_t position = 0; position < count; ++position) ids.push_back(at(position));
    return ids;
  }

 private:
  std::vector<GroupId> ids_;
};

}  // namespace sluice::tools
