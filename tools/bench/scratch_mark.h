// How the cluster itself shows that a group is a scratch group, and which run owns it.
//
// 1. The run creates its groups with a token that names the run. The catalogue remembers the latest
//    tokens, so the groups are recognisable from their first moment.
// 2. It then gives each group a retention rule that names the run. That rule stays when the token
//    is forgotten, and each node's status shows it. No command can set it: its age has a fraction
//    of a millisecond. Whoever gives the group another rule, an admin mark, a name, options or a
//    writer takes it over.
// 3. It repeats the rule of the first group that it still owns every kScratchBeatNs, so that log
//    keeps growing.
//
// Later versions must recognise these marks, so they never change.
#pragma once

#include <cstdint>
#include <optional>

#include "wire/retention.h"

namespace sluice::tools {

inline constexpr std::uint64_t kScratchBeatNs = 500'000'000;

/// A run is a random number.
struct ScratchRun {
  std::uint32_t number = 0;

  [[nodiscard]] constexpr std::uint64_t token() const { return kTokenPrefix << 32 | number; }
  /// The size is no real limit, because the run trims its groups itself and compares the rest. The
  /// age is above the longest run. It frees the disk if no later run deletes the groups.
  [[nodiscard]] constexpr Retention retention() const {
    return {.bytes = kBytesPrefix << 32 | number, .age_ns = kAgeNs};
  }

  [[nodiscard]] static constexpr std::optional<ScratchRun> of_token(std::uint64_t token) {
    const ScratchRun run{static_cast<std::uint32_t>(token)};
    return run.token() == token ? std::optional(run) : std::nullopt;
  }
  [[nodiscard]] static constexpr std::optional<ScratchRun> of_rule(const Retention& rule) {
    const ScratchRun run{static_cast<std::uint32_t>(rule.bytes)};
    return run.retention() == rule ? std::optional(run) : std::nullopt;
  }

  constexpr auto operator<=>(const ScratchRun&) const = default;

  static constexpr std::uint64_t kTokenPrefix = 0x7363'7261;  // "scra"
  static constexpr std::uint64_t kBytesPrefix = 0x1000'0000;
  static constexpr std::uint64_t kAgeNs = 2 * 86'400 * std::uint64_t{1'000'000'000} + 736'372;
};

}  // namespace sluice::tools
