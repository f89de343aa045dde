// The record that replaces deleted groups: one bit for each of 4,096 numbers.
//
// A group with its bit set has no state: all its other records are dead, wherever they lie. A newer
// record of a page has all bits of the older ones.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "segments/record.h"
#include "wire/ids.h"

namespace sluice::segments {

struct DeletedPage {
  static constexpr std::uint32_t kGroups = 4096;
  static constexpr std::size_t kBytes = kGroups / 8;

  /// The first group of the page that has this one. The descriptor of the record names it.
  [[nodiscard]] static GroupId first_of(GroupId group) {
    return GroupId(group.value() / kGroups * kGroups);
  }

  [[nodiscard]] bool has(GroupId group) const {
    return (bits[group.value() % kGroups / 8] & (1u << (group.value() % 8))) != 0;
  }
  void add(GroupId group) {
    bits[group.value() % kGroups / 8] |= static_cast<std::uint8_t>(1u << (group.value() % 8));
  }

  std::array<std::uint8_t, kBytes> bits{};
  Location at{};  // of its newest record; seq 0: there is none
};

}  // namespace sluice::segments
