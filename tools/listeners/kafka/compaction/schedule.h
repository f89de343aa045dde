// When a partition gets a pass. A pass rewrites the whole base. So each reason either waits until a
// share of the partition has changed, or for a time that grows with its size.
#pragma once

#include <cstdint>

#include "tools/listeners/kafka/compaction/cleaner.h"

namespace sluice::kafka {

/// Returns the time at which the new base itself needs the next pass, or 0.
[[nodiscard]] std::int64_t next_pass_ms(const PassSummary& made, const PassFacts& facts,
                                        std::int64_t mark_ms);

struct DiskSpace {
  std::uint64_t size_bytes = 0, free_bytes = 0;
};
/// Returns true if the passes of a node must not spare the heads, whose sum is `head_bytes`. A pass
/// needs room for a copy of the head, and the node reserves room for the next one.
[[nodiscard]] bool is_short_of_space(const DiskSpace& disk, std::uint64_t head_bytes);

/// A partition between its passes. The retention of `view` has no kAsConfigured.
struct Backlog {
  const Partition& partition;
  const CompactionRules& rules;
  const GroupView& view;
  std::uint64_t log_bytes = 0;   // after the base
  std::int64_t cleaned_end = 0;  // of PartitionTransactions

  /// Returns the most that a pass would spare now.
  [[nodiscard]] std::uint64_t head_bytes() const;
  [[nodiscard]] bool may_have_head_in_base(std::int64_t now_ms) const;
  /// Returns the size at which the log after the base causes a pass, if it has the dirty ratio.
  [[nodiscard]] std::uint64_t log_bytes_min() const;
  /// Returns the age at which a record after the base causes a pass.
  [[nodiscard]] std::int64_t lag_ms_max() const;
  /// Returns true if a pass is needed under any policy: for the records that DeleteRecords has
  /// deleted, or for aborted ones that the state has forgotten.
  [[nodiscard]] bool has_dead_records(std::int64_t now_ms) const;
  [[nodiscard]] bool is_above_retention() const;
  /// Returns the offset below which this node has no aborted record. `served` is the base that
  /// readers get.
  [[nodiscard]] std::int64_t own_cleaned_end(const BaseView& served) const;
};

}  // namespace sluice::kafka
