// The record that replaces deleted groups: one bit for each of 4,096 numbers, or a range of such
// pages in which all numbers of the shard are deleted.
//
// A deleted group has no state: all its other records are dead, wherever they lie. A newer record
// of a page has all bits of the older ones, and a range replaces all records within it.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <span>

#include "segments/record.h"
#include "wire/ids.h"

namespace sluice::segments {

struct DeletedPage {
  static constexpr std::uint32_t kGroups = 4096;
  static constexpr std::size_t kBytes = kGroups / 8;

  /// Its record has these 8 bytes in place of the bits. It needs the feature kGroupConfig.
  struct Range {
    std::uint32_t pages = 0;  // 0: it is no range
    std::uint16_t shards = 0;
    std::uint16_t shard = 0;
  };

  /// The first group of the page that has this one. The descriptor of the record names it.
  [[nodiscard]] static GroupId first_of(GroupId group) {
    return GroupId(group.value() / kGroups * kGroups);
  }
  [[nodiscard]] static bool is_record(GroupId first, std::span<const std::byte> bytes);
  /// Precondition: is_record().
  [[nodiscard]] static DeletedPage read(std::span<const std::byte> bytes);
  [[nodiscard]] std::span<const std::byte> record() const {
    return is_range() ? std::as_bytes(std::span(&range, 1))
                      : std::span<const std::byte>(std::as_bytes(std::span(bits)));
  }

  [[nodiscard]] bool is_range() const { return range.pages != 0; }
  /// The first number behind it.
  [[nodiscard]] GroupId end(GroupId first) const {
    return GroupId(first.value() + std::max(range.pages, 1u) * kGroups);
  }
  /// Precondition of both: the group lies before end().
  [[nodiscard]] bool has(GroupId group) const {
    if (is_range()) return group.value() % range.shards == range.shard;
    return (bits[group.value() % kGroups / 8] & (1u << (group.value() % 8))) != 0;
  }
  void add(GroupId group) {
    bits[group.value() % kGroups / 8] |= static_cast<std::uint8_t>(1u << (group.value() % 8));
  }

  std::array<std::uint8_t, kBytes> bits{};
  Range range{};
  Location at{};  // of its newest record; seq 0: there is none
};

/// By their first group. They do not overlap.
using DeletedPages = std::map<GroupId, DeletedPage>;

/// Returns the page or range within which the number lies, or the end.
template <class Pages>
[[nodiscard]] auto find_page(Pages& pages, GroupId group) {
  const auto next = pages.upper_bound(group);
  if (next == pages.begin()) return pages.end();
  const auto at = std::prev(next);
  return group < at->second.end(at->first) ? at : pages.end();
}

template <class Pages>
[[nodiscard]] bool is_among(const Pages& pages, GroupId group) {
  const auto page = find_page(pages, group);
  return page != pages.end() && page->second.has(group);
}

/// Takes the next record of one stream. Afterwards `pages` has the live ones.
void put_newest(DeletedPages& pages, GroupId first, const DeletedPage& page);
/// Adds the groups of a record of any stream, as bits. Precondition: `pages` has no range.
void add_bits(DeletedPages& pages, GroupId first, const DeletedPage& page);

}  // namespace sluice::segments
