// Decides what a restore writes. It reads and verifies the backup once, before anything is written.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/backup/parts.h"
#include "tools/backup/tears.h"
#include "wire/retention.h"

namespace sluice::tools::backup {

/// Where the logs shall end. Without a limit: as the last run saw them.
struct Goal {
  std::optional<std::uint64_t> time_ns;
  std::map<GroupId, Index> indexes{};  // stronger than the time
  std::set<GroupId> except{};          // they are left out
  std::set<GroupId> only{};            // all others are, and need not fit together; empty: none
  bool takes_deleted = false;          // a deleted log stays, with all that the backup has of it
  std::set<std::size_t> parts{};       // only these positions have records of `only`; empty: any
};

struct LogPlan {
  std::uint64_t start_record = 0;  // its kStart; 0: it begins at index 1
  /// From this record on, the log was archived anew, after the goal. An expiry keeps these.
  std::uint64_t end_record = ~std::uint64_t{0};
  bool follows_damage = false;  // it has no kStart: `start_record` has its first batches
  Index first;                  // of a batch; those before it were trimmed
  Index last{};
  std::uint64_t time_ns = 0;          // of the last entry of a client; 0: none
  std::uint64_t snapshot_record = 0;  // the first piece of its snapshot; 0: none
  Index snapshot_index{};
  bool is_compacted = false;         // at its end, so the snapshot is a base
  bool has_machine = false;          // at any time of the backup
  bool is_of_service = false;        // likewise: a listener, offsets or the directory of names
  std::uint64_t size_bytes = 0;      // with the snapshot; it may count up to two records too many
  std::optional<Retention> local{};  // the last limits of the nodes' disks
};

struct Plan {
  std::map<GroupId, LogPlan> logs;    // other groups are deleted
  std::uint32_t numbers = 0;          // as in Manifest
  GroupId offsets_group{};            // likewise
  std::uint32_t batch_bytes_max = 0;  // also after decompression
  GroupNames names;                   // of `logs`
  GroupNames names_then;              // with Goal::only: as the logs record them at their ends
  GroupNames missing_names;           // of groups that are left out
  std::uint64_t moment_ns = 0;        // the ages of entries stand still from this time on
  std::vector<GroupId> always;        // of `logs`, as in Manifest
  std::set<std::size_t> wrong_parts;  // as in PartRange

  // Sentences for the user.
  std::vector<std::string> damage;      // in the files, whether the logs need those bytes or not
  std::vector<std::string> gaps;        // entries of clients that the backup lacks, at any time
  std::vector<std::string> shortfalls;  // the logs have less than the goal asks for
  std::vector<std::string> notes;       // other surprises

  std::vector<Tear> tears;         // by rising group
  std::uint64_t whole_run_ns = 0;  // the time of the last run without one; 0: there is none
};

/// Comes as close to the goal as the backup allows. Throws Failure if the goal makes no sense.
[[nodiscard]] Plan plan_restore(Store& store, const Manifest& manifest, const Goal& goal);

}  // namespace sluice::tools::backup
