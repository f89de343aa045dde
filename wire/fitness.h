// The one verdict on a node's fitness. Health, tolerance, readiness, leadership, placement and
// membership all ask it. Its figures have the numbers 1140 to 1149 of Figure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "wire/figures.h"

namespace sluice {

/// What is known of a node. The default is a node that is well.
struct Vitals {
  bool is_absent = false;  // for the observer
  bool stops = false;
  bool disk_hangs = false;
  bool disk_is_full = false;   // it takes no entries of clients
  bool disk_is_slow = false;   // much slower than those of a majority
  bool is_unproven = false;    // it may have lost entries, so its vote does not count yet
  bool is_behind = false;      // as a voter, it lacks entries that were committed kBehindNs ago
  bool is_new = false;         // it has joined, and waits for its share (placement/arrival.h)
  bool awaits_relief = false;  // it is to stop, but a quorum depends on it (placement/arrival.h)
  std::uint64_t disk_bytes = 0, room_bytes = 0;  // zeros: not known

  static constexpr std::uint64_t kBehindNs = 10'000'000'000;
  /// A disk that hangs for a shorter time may only have become slow.
  static constexpr std::uint64_t kSurelyHungNs = 10'000'000'000;
  static constexpr std::uint64_t kRoomPercentMin = 5;
};

struct Fitness {
  /// It is there, and its disk completes writes. Otherwise it is replaced in the end.
  bool works = false;
  /// It works and has room, so it acknowledges new entries.
  bool writes = false;
  /// It could stand in for a failed voter at once.
  bool counts = false;
  /// It is a good leader.
  bool may_lead = false;
  /// It may get further votes and replicas.
  bool may_grow = false;
};

[[nodiscard]] constexpr Fitness fitness_of(const Vitals& node) {
  Fitness is;
  is.works = !node.is_absent && !node.stops && !node.disk_hangs;
  is.writes = is.works && !node.disk_is_full;
  is.counts = is.writes && !node.is_unproven && !node.is_behind;
  is.may_lead = is.counts && !node.disk_is_slow;
  is.may_grow = is.writes && !node.awaits_relief &&
                node.room_bytes >= node.disk_bytes / 100 * Vitals::kRoomPercentMin;
  return is;
}

/// The bits of PeerMessages.vitals, from bit 1 on. Bit 0 is always set. Add new ones at the end.
inline constexpr std::array kVitalsBits{
    &Vitals::stops,       &Vitals::disk_hangs, &Vitals::disk_is_full, &Vitals::disk_is_slow,
    &Vitals::is_unproven, &Vitals::is_behind,  &Vitals::is_new,       &Vitals::awaits_relief};

[[nodiscard]] constexpr std::uint32_t bits_of(const Vitals& node) {
  std::uint32_t bits = 1;
  for (std::size_t i = 0; i < kVitalsBits.size(); ++i) bits |= node.*kVitalsBits[i] ? 2u << i : 0;
  return bits;
}

[[nodiscard]] constexpr Vitals vitals_of(std::uint32_t bits) {
  Vitals node;
  for (std::size_t i = 0; i < kVitalsBits.size(); ++i) node.*kVitalsBits[i] = (bits & 2u << i) != 0;
  return node;
}

namespace fitness_figure {

// A node of version 0.5.0 has none of them, and tells its peers no vitals.
inline constexpr Figure kBehind{1140};
inline constexpr Figure kNew{1141};
inline constexpr Figure kHungNs{1142};  // since Figure::kDiskHung was set

}  // namespace fitness_figure

/// Returns what a node says of itself.
[[nodiscard]] inline Vitals vitals_of(const Figures& node) {
  const auto has = [&](Figure figure) { return node.of(figure) != 0; };
  return {.stops = has(Figure::kStopping),
          .disk_hangs = has(Figure::kDiskHung),
          .disk_is_full = has(Figure::kDiskFull),
          .disk_is_slow = has(Figure::kDiskSlow),
          .is_unproven = has(Figure::kGroupsAbstaining) || has(Figure::kGroupsUnproven) ||
                         has(Figure::kUnconfirmed),
          .is_behind = has(fitness_figure::kBehind),
          .is_new = has(fitness_figure::kNew),
          .disk_bytes = node.of(Figure::kDiskBytes),
          .room_bytes = node.of(Figure::kDiskFreeBytes)};
}

}  // namespace sluice
