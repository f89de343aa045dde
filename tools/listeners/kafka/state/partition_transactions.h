// What the state knows of the transactions in one partition. Its leader and its readers get copies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <string>

#include "tools/listeners/kafka/state/aborted_ranges.h"

namespace sluice::kafka {

/// The limit of the stable offset while no transaction is open.
inline constexpr std::int64_t kNoOffsetLimit = std::numeric_limits<std::int64_t>::max();

enum class Decision : std::int8_t { kNone, kCommit, kAbort };

/// A transaction that has added the partition, and has no marker in it yet.
struct OpenTransaction {
  std::string id;
  std::int16_t epoch = 0;
  std::int64_t number = 0;  // no other transaction has it
  std::int64_t from = 0;    // its records lie at or after it, the producer's earlier ones before it
  Decision decision = Decision::kNone;
  std::int64_t started_ms = 0;
};

struct PartitionTransactions {
  std::map<std::int64_t, OpenTransaction> open{};  // by producer id
  AbortedRanges aborted{};
  /// `aborted` lacks the ranges that end below these offsets. The records below the first are
  /// deleted. Below the second, the compactors of all members have removed the aborted ones.
  std::int64_t deleted_end = 0, cleaned_end = 0;

  [[nodiscard]] std::int64_t forgotten_end() const { return std::max(deleted_end, cleaned_end); }

  /// The last stable offset is the least of this and an end of the log. Precondition: the state was
  /// read linearizably, after that end.
  [[nodiscard]] std::int64_t stable_limit() const {
    std::int64_t limit = kNoOffsetLimit;
    for (const auto& [producer, transaction] : open) limit = std::min(limit, transaction.from);
    return limit;
  }
};

}  // namespace sluice::kafka
