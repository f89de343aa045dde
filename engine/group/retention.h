// Retention as a group has it: a rule in its log, and what goes by it.
//
// The rule is an entry of the log, in a batch of kind kTrim, and in force when it is committed. Its
// first eight bytes are zeros: a trim of nothing, for nodes that do not know it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "engine/group/holds.h"
#include "segments/group_index.h"
#include "wire/batch.h"
#include "wire/ids.h"
#include "wire/retention.h"

namespace sluice::group {

/// The rule, and where it says `open`, what `other` says.
[[nodiscard]] constexpr Retention fill_in(const Retention& rule, std::uint64_t open,
                                          const Retention& other) {
  return {rule.bytes == open ? other.bytes : rule.bytes,
          rule.age_ns == open ? other.age_ns : rule.age_ns};
}

/// As the entry of a kTrim batch.
inline constexpr std::size_t kRetentionEntryBytes = 24;
void encode(const Retention& retention, std::span<std::byte, kRetentionEntryBytes> out);
/// Nothing: the kTrim batch is a trim.
[[nodiscard]] std::optional<Retention> retention_of(BatchView batch);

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
