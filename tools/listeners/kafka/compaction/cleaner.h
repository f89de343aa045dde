// One pass over a partition: from the old base and the log to the new base. It does no IO of its
// own, and reads no clock.
//
//   start          old clean        new clean       settled            mark
//     | each key once  | dirty: its keys | too young, or| transactions    |
//     |                | are collected   | in the head  | may be open     |
//     |<-- older values are removed ---->|
//     |<-- aborted records and markers are removed ---->|<-- copied ----->|
//
// The first scan finds the head by its size, the second collects the keys, and the third copies
// what survives.
#pragma once

#include <cstddef>
#include <cstdint>

#include "engine/compaction/compactor.h"
#include "tools/listeners/kafka/compaction/base_format.h"
#include "tools/listeners/kafka/compaction/key_hash.h"
#include "tools/listeners/kafka/compaction/sorted_runs.h"
#include "tools/listeners/kafka/state/compaction_rules.h"
#include "tools/listeners/kafka/state/partition_transactions.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// What the state says about the partition. It must have been read linearizably, after the mark.
struct PassFacts {
  Partition partition{};
  bool compacts = true;  // false: the policy has changed since the mark
  CompactionRules rules{};
  Retention retention{Retention::kAll, Retention::kAll};  // neither limit is kAsConfigured
  PartitionTransactions transactions{};
  /// The outcome of each transaction with a record below this offset is final.
  std::int64_t final_end = kNoOffsetLimit;
};

struct PassMeans {
  Scratch& scratch;
  KeyHash secret{};         // random
  std::int64_t now_ms = 0;  // a node can make its pass long after the mark
  std::size_t table_bytes = 64u << 20;
  std::size_t span_bytes = BaseIndex::kSpanBytes;  // with less, BaseIndex::tail_of() does not hold
};

/// Times are 0 if there is no such record.
struct PassSummary {
  BaseOffsets offsets{};
  std::int64_t settled = 0;
  std::uint64_t size_bytes = 0, dirty_bytes = 0;          // of the items
  std::int64_t oldest_ms = 0;                             // the first append
  std::int64_t dirty_oldest_ms = 0, dirty_newest_ms = 0;  // appends
  std::int64_t tombstone_ms = 0;  // the last cleaning of a tombstone that a later pass can remove
  std::uint64_t removed_records = 0;
  bool lacked_scratch = false;   // so it has cleaned only one table of keys
  std::uint64_t head_bytes = 0;  // the part of `dirty_bytes` that is spared as the head
};

/// Throws what the pass and the scratch file throw, and std::runtime_error for a malformed base.
[[nodiscard]] PassSummary clean(CompactionPass& pass, const PassFacts& facts,
                                const PassMeans& means);

}  // namespace sluice::kafka
