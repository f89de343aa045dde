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
#include "wire/scratch_rule.h"

namespace sluice::tools {

inline constexpr std::uint64_t kScratchBeatMs = 500;

/// A run is a random number.
struct ScratchRun {
  std::uint32_t number = 0;

  [[nodiscard]] constexpr std::uint64_t token() const { return kTokenPrefix << 32 | number; }
  [[nodiscard]] GroupOwner owner() const {
    return {.kind = GroupOwner::Kind::kBenchmark, .name = fmt::format("{:08x}", number)};
  }
  [[nodiscard]] constexpr Retention rule_without_owner() const {
    return scratch_rule_without_owner(number);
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
};

}  // namespace sluice::tools
