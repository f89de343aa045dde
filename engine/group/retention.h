// Retention as a group has it: which entries its rule deletes. The rule is a control record
// (wire/control.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "engine/group/holds.h"
#include "segments/group_index.h"
#include "wire/ids.h"
#include "wire/retention.h"

namespace sluice::group {

/// The rule, and where it says `open`, what `other` says.
[[nodiscard]] constexpr Retention fill_in(const Retention& rule, std::uint64_t open,
                                          const Retention& other) {
  return {rule.bytes == open ? other.bytes : rule.bytes,
          rule.age_ns == open ? other.age_ns : rule.age_ns};
}

/// Where a log should begin by its rule. Its first index: everything stays.
///
/// More goes at once, and less often, than the rule asks for each moment: a sixteenth of it may lie
/// beyond it. Up to 1,024 batches without data, such as no-ops, are not worth a trim.
///   rule     without kAsConfigured
///   wall_ns  the right time; nothing: not known, and age deletes nothing
///   hidden   does not count
[[nodiscard]] Index first_retained(const segments::GroupIndex& log, Index commit_index,
                                   const Retention& rule, std::optional<std::uint64_t> wall_ns,
                                   const Hidden& hidden = {});

}  // namespace sluice::group
