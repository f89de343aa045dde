// The runs of a backup, its gaps, and the times to which it can be restored.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/backup/parts.h"
#include "tools/backup/tears.h"

namespace sluice::tools::backup {

/// Both ends belong to it.
struct Period {
  std::uint64_t from_ns = 0, to_ns = 0;
};

struct History {
  struct Run {
    std::uint64_t time_ns = 0;
    std::uint64_t entries = 0, size_bytes = 0;  // with those of interrupted runs before it
    std::vector<GroupId> missed{};
    std::vector<Tear> tears{};
  };
  struct TimedGap {
    Gap gap;
    Period period;              // the group lacks its entries or its state of these times
    bool is_compacted = false;  // a base or a snapshot stands for the entries, so nothing is lost
  };

  std::vector<Run> runs;
  std::vector<TimedGap> gaps, compacted;
  /// A restore to any of these times has all groups, and needs no --partial. Rising.
  std::vector<Period> restorable;
  std::vector<std::string> damage;
};

/// Reads and verifies all runs that have ended. Throws Failure.
[[nodiscard]] History read_history(Store& store, const Manifest& manifest);

}  // namespace sluice::tools::backup
