// Names one state of the users and rights. The catalogue has the mark of the committed state, and
// so every client may know it (engine/access/README.md).
#pragma once

#include <compare>
#include <cstdint>

#include "wire/access.h"

namespace sluice {

/// A later state has a higher mark.
struct AccessMark {
  std::uint64_t revision = 0;  // each change adds 1; 0: the cluster has always been open
  std::uint64_t term = 0;      // of the leader of group 0 that made it; 0: no leader made it
  std::uint32_t attempt = 0;   // of this leader
  std::uint64_t origin = 0;    // the cluster's random id, which its certificates have
  AccessMode mode = AccessMode::kOpen;

  [[nodiscard]] constexpr bool is_open() const { return mode == AccessMode::kOpen; }
  [[nodiscard]] constexpr bool makes_sense() const {
    const bool is_closed = mode == AccessMode::kBoth || mode == AccessMode::kSecure;
    return is_open() || (is_closed && origin != 0 && revision != 0);
  }
  auto operator<=>(const AccessMark&) const = default;
};

}  // namespace sluice
