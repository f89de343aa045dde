// The retention rules that mark a scratch group (tools/bench/scratch_mark.h). Later versions must
// recognise them, so they never change.
#pragma once

#include <cstdint>

#include "wire/group_config.h"

namespace sluice {

/// The size has no limit, because the run trims its groups itself and compares the rest. The age is
/// above the longest run, and frees the disk if no later run deletes the groups. It is no round
/// number of days, so that a user's rule differs from it.
inline constexpr Retention kScratchRule{.bytes = Retention::kAll,
                                        .age_ns = 47 * 3'600 * std::uint64_t{1'000'000'000}};

/// Names the run in a cluster without owners. No command can set this rule: its age has a fraction
/// of a millisecond.
[[nodiscard]] constexpr Retention scratch_rule_without_owner(std::uint32_t run) {
  return {.bytes = std::uint64_t{0x1000'0000} << 32 | run,
          .age_ns = 2 * 86'400 * std::uint64_t{1'000'000'000} + 736'372};
}

/// False if the group never was a scratch group, or is taken over. A name takes it over too.
[[nodiscard]] inline bool has_scratch_marks(const GroupOwner& owner, const Retention& rule,
                                            const GroupOptions& options) {
  if (options != GroupOptions{}) return false;
  if (owner.kind == GroupOwner::Kind::kBenchmark) return rule == kScratchRule;
  return owner == GroupOwner{} &&
         rule == scratch_rule_without_owner(static_cast<std::uint32_t>(rule.bytes));
}

}  // namespace sluice
