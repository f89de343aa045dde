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
#include "tools/listeners/kafka/protocol/plain_stream.h"
#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

/// What a topic demands of records at one moment.
struct RecordRules {
  bool needs_keys = false;
  bool log_append_time = false;  // the limits of the times then do not apply
  std::int64_t time_ms_min = std::numeric_limits<std::int64_t>::min();
  std::int64_t time_ms_max = std::numeric_limits<std::int64_t>::max();
  /// The topic has the old format, and takes the well-formed batches that version 0.3.0 took: those
  /// with linked blocks of LZ4, and those above Decompressor::kPlainBytesMax. A compacted topic
  /// refuses the second kind, because a pass could not clean it.
  bool is_old_format = false;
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
  /// The batch must not be stored as it is (linked_blocks.h). Only with RecordRules::is_old_format.
  bool has_linked_blocks = false;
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

/// The same for a batch of any size: it keeps no record in memory. Returns nothing if the stream
/// was interrupted. `on_record` may be empty. It gets the position and the time of each record.
[[nodiscard]] std::optional<Validation> validate_stream(
    const RecordBatch& batch, const RecordRules& rules, PlainStream& stream,
    const std::function<void(std::uint32_t, std::int64_t)>& on_record = {});

}  // namespace sluice::kafka
