// Decides what a restore writes. It reads and verifies the backup once, before anything is written.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "tools/backup/format.h"

namespace sluice::tools::backup {

/// Where the logs shall end. Without a limit: as the last run saw them.
struct Goal {
  std::optional<std::uint64_t> time_ns;
  std::map<GroupId, Index> indexes;  // stronger than the time
};

struct LogPlan {
  std::uint64_t start_record = 0;  // its kStart
  Index first;                     // batches that end below it were trimmed
  Index last;
  std::uint64_t time_ns = 0;          // of the last entry of a client; 0: none
  std::uint64_t snapshot_record = 0;  // the first piece of its snapshot; 0: none
  Index snapshot_index;
};

struct Plan {
  std::map<GroupId, LogPlan> logs;    // other groups are deleted
  std::uint32_t numbers = 0;          // as in Manifest
  std::uint64_t records = 0;          // later ones are not needed
  std::uint32_t batch_bytes_max = 0;  // also after decompression
  bool has_compressed = false;
};

/// Throws Failure if the backup is damaged, or does not have the goal.
[[nodiscard]] Plan plan_restore(const std::string& directory, const Manifest& manifest,
                                const Goal& goal);

}  // namespace sluice::tools::backup
