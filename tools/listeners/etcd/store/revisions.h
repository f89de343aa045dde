// The revision at which a store continues after a restore, a recovery, or the import of a file.
//
// Clients may have seen revisions that a backup lacks, and a second restore of one backup must pass
// those of the first. So the new revision comes from a clock that runs faster than a store writes.
//
//   clock    counts                          digits
//   long     microseconds since 1970         16, which a double keeps until the year 2255
//   short    100,000 a second since 2025     up to 14 until the year 2056, which Lua's cjson keeps
//
// The short clock is far behind the long one. So it is safe only if no client has seen a long
// revision.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "tools/listeners/etcd/store/record.h"

namespace sluice::etcd {

/// This is the first revision with more than 14 digits.
inline constexpr Revision kShortRevisionsEnd = 100'000'000'000'000;

/// The operator's choice in --revision-digits.
enum class RevisionDigits : std::uint8_t { kAuto, k14, k16 };

/// `is_marked`: the backup says that each restore of it takes the short clock by default.
[[nodiscard]] constexpr bool takes_short_clock(RevisionDigits digits, bool is_marked) {
  return digits == RevisionDigits::kAuto ? is_marked : digits == RevisionDigits::k14;
}

/// Logged commands use this formula, so it never changes. etcd's manual advises the same gap.
[[nodiscard]] constexpr Revision long_revision_after(Revision last, std::uint64_t time_ns) {
  constexpr Revision kGapMin = 1'000'000'000;
  return std::max(last + kGapMin, static_cast<Revision>(time_ns / 1000));
}

/// Returns nothing if the store is ahead of the short clock.
///
/// It adds no gap. That would put the store ahead of the clock for hours, and a further restore in
/// that time would repeat revisions.
[[nodiscard]] constexpr std::optional<Revision> short_revision_after(Revision last,
                                                                     std::uint64_t time_ns) {
  constexpr std::uint64_t kBeginNs = std::uint64_t{1'735'689'600} * 1'000'000'000;
  constexpr std::uint64_t kStepNs = 10'000;
  const auto now = static_cast<Revision>((std::max(time_ns, kBeginNs) - kBeginNs) / kStepNs);
  return now > last ? std::optional(now) : std::nullopt;
}

}  // namespace sluice::etcd
