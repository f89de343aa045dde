// Deletes old runs. A run has only what was new, so later runs need parts of the earlier ones.
//
// The oldest run that stays keeps what a restore to its end takes: for each group the entries that
// were not trimmed by then, a start that remembers the others, and a snapshot. A part that has
// anything else is written again, under a new number. A crash leaves:
//
//   1. before the new manifest: the old backup, and new parts that no manifest names;
//   2. before its copy: two manifests, each with all its parts;
//   3. afterwards: the new backup, and old parts that no manifest names.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "tools/backup/store.h"

namespace sluice::tools::backup {

/// A run stays if one of the rules keeps it. 0: no such rule.
struct Keep {
  std::uint64_t runs = 0;
  std::uint64_t age_ns = 0;  // all times since then stay restorable

  [[nodiscard]] bool is_everything() const { return runs == 0 && age_ns == 0; }
  std::uint64_t now_ns = 0;  // 0: the clock of this machine tells
};

struct Expired {
  std::size_t runs = 0;
  std::uint64_t freed_bytes = 0;
  bool files_remain = false;  // a reader has them; the next expiry deletes them
  /// These runs are old by this machine's clock, but not by the newest entry. So the cluster is
  /// idle, or a clock is wrong.
  std::size_t held_runs = 0;
  std::uint64_t newest_entry_ns = 0;
};

/// Precondition: a run has ended, `keep` has a rule, and the store has its lock and no open part.
/// It calls `check` now and then. Throws Failure, also for damage in the runs that would expire.
[[nodiscard]] Expired expire(StoreWriter& store, const Keep& keep,
                             const std::function<void()>& check);

}  // namespace sluice::tools::backup
