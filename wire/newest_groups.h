// Finds the groups of the last creation in a catalogue that remembers only its token.
#pragma once

#include <cstdint>
#include <optional>

#include "wire/ids.h"

namespace sluice {

/// Returns the first of the `count` groups that the request with `groups_token` has created, or
/// nothing if the cluster has too few. They are the newest of all `groups`, unless the default
/// offsets group came after them: its creation keeps the token.
[[nodiscard]] constexpr std::optional<GroupId> first_of_newest_groups(std::uint32_t groups,
                                                                      GroupId offsets_group,
                                                                      std::uint32_t count) {
  const std::uint32_t end = offsets_group.value() + 1 == groups ? groups - 1 : groups;
  if (count >= end) return std::nullopt;
  return GroupId(end - count);
}

}  // namespace sluice
