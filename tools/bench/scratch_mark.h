// How the cluster itself shows that a group is a scratch group, and which run owns it.
//
// 1. The run creates its groups with a token that names the run. The catalogue remembers the latest
//    tokens, so the groups are recognisable from their first moment.
// 2. It then becomes the owner of each group, and gives it kScratchRule. Without the feature
//    "group_config" there are no owners, so a special rule names the run instead.
// 3. It repeats the rule of the first group that it still owns every kScratchBeatMs, so that log
//    keeps growing.
//
// Whoever gives the group another rule, another owner, an admin mark, a name, options or a writer
// takes it over. Later versions must recognise these marks, so they never change.
#pragma once

#include <fmt/format.h>

#include <charconv>
#include <cstdint>
#include <optional>

#include "wire/group_config.h"

namespace sluice::tools {

inline constexpr std::uint64_t kScratchBeatMs = 500;

/// The size has no limit, because the run trims its groups itself and compares the rest. The age is
/// above the longest run, and frees the disk if no later run deletes the groups. It is no round
/// number of days, so that a user's rule differs from it.
inline constexpr Retention kScratchRule{.bytes = Retention::kAll,
                                        .age_ns = 47 * 3'600 * std::uint64_t{1'000'000'000}};

/// A run is a random number.
struct ScratchRun {
  std::uint32_t number = 0;

  [[nodiscard]] constexpr std::uint64_t token() const { return kTokenPrefix << 32 | number; }
  [[nodiscard]] GroupOwner owner() const {
    return {.kind = GroupOwner::Kind::kBenchmark, .name = fmt::format("{:08x}", number)};
  }
  /// No command can set this rule: its age has a fraction of a millisecond.
  [[nodiscard]] constexpr Retention rule_without_owner() const {
    return {.bytes = kBytesPrefix << 32 | number, .age_ns = kAgeNs};
  }

  [[nodiscard]] static constexpr std::optional<ScratchRun> of_token(std::uint64_t token) {
    const ScratchRun run{static_cast<std::uint32_t>(token)};
    return run.token() == token ? std::optional(run) : std::nullopt;
  }
  [[nodiscard]] static std::optional<ScratchRun> of_owner(const GroupOwner& owner) {
    ScratchRun run;
    std::from_chars(owner.name.data(), owner.name.data() + owner.name.size(), run.number, 16);
    return run.owner() == owner ? std::optional(run) : std::nullopt;
  }
  /// Returns the run that has completed step 2 for a group with these properties.
  [[nodiscard]] static std::optional<ScratchRun> of(const GroupOwner& owner,
                                                    const Retention& rule) {
    if (owner != GroupOwner{}) return rule == kScratchRule ? of_owner(owner) : std::nullopt;
    const ScratchRun run{static_cast<std::uint32_t>(rule.bytes)};
    return run.rule_without_owner() == rule ? std::optional(run) : std::nullopt;
  }

  constexpr auto operator<=>(const ScratchRun&) const = default;

  static constexpr std::uint64_t kTokenPrefix = 0x7363'7261;  // "scra"
  static constexpr std::uint64_t kBytesPrefix = 0x1000'0000;
  static constexpr std::uint64_t kAgeNs = 2 * 86'400 * std::uint64_t{1'000'000'000} + 736'372;
};

}  // namespace sluice::tools
