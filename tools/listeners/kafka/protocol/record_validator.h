// Checks the records of a producer's batch, as Kafka's LogValidator does. RecordReader and Kafka's
// consumers can read each batch that passes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "tools/listeners/kafka/protocol/decompressor.h"
#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

/// What a topic demands of records at one moment.
struct RecordRules {
  bool needs_keys = false;
  bool log_append_time = false;  // the limits of the times then do not apply
  std::int64_t time_ms_min = std::numeric_limits<std::int64_t>::min();
  std::int64_t time_ms_max = std::numeric_limits<std::int64_t>::max();
};

/// A record that is well-formed, but not allowed.
struct RecordError {
  enum class Kind : std::uint8_t { kOffsetDelta, kNoKey, kTime, kTimeType };
  std::uint32_t position = 0;  // in the batch, from 0
  Kind kind{};
  std::int64_t value = 0;  // the offset delta or the time

  [[nodiscard]] std::string text(const RecordRules& rules) const;
};

struct Validation {
  static constexpr std::size_t kErrorsMax = 1000;

  BatchRefusal refusal{};
  std::vector<RecordError> errors{};  // the first ones, at most one for each record
  /// The highest time of a record. -1 means "no time" in Kafka, and is the least value.
  std::int64_t max_time_ms = -1;
};

/// Precondition: the batch is not compressed.
[[nodiscard]] Validation validate_records(const RecordBatch& batch, const RecordRules& rules);

/// The same for a compressed batch. The last two arguments are those of Decompressor::run().
/// Returns nothing if it was interrupted.
[[nodiscard]] std::optional<Validation> validate_records(const RecordBatch& batch,
                                                         const RecordRules& rules,
                                                         Decompressor& decompressor,
                                                         std::size_t plain_bytes_max,
                                                         const std::function<bool()>& goes_on);

}  // namespace sluice::kafka
