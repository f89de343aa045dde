// A mark: the entry of a kTrim batch at which the replicas of a group take a snapshot (README.md,
// "State machines").
#pragma once

#include <cstdint>
#include <cstring>
#include <optional>

#include "wire/batch.h"

namespace sluice {

struct Mark {
  std::uint64_t zero = 0;
  std::uint32_t one = 1;
  /// Of the state machine, for the entries after the mark. Only 0 without kMachineVersions.
  std::uint32_t version = 0;
};
static_assert(sizeof(Mark) == 16);

/// Returns nothing for any other batch.
[[nodiscard]] inline std::optional<Mark> mark_of(BatchView batch) {
  if (batch.kind() != BatchKind::kTrim) return std::nullopt;
  const auto entry = *batch.begin();
  Mark mark;
  if (entry.size() != sizeof mark) return std::nullopt;
  std::memcpy(&mark, entry.data(), sizeof mark);
  return mark.zero == 0 && mark.one == 1 ? std::optional(mark) : std::nullopt;
}

/// Returns 0 if the batch is no mark, or names no version.
[[nodiscard]] inline std::uint32_t machine_version_of(BatchView batch) {
  return mark_of(batch).value_or(Mark{}).version;
}

}  // namespace sluice
