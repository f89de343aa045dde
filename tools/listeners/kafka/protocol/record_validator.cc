#include "tools/listeners/kafka/protocol/record_validator.h"

#include <algorithm>
#include <string_view>

#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {
namespace {

/// Reads the fields of records. After false, its position means nothing.
class FieldCursor {
 public:
  FieldCursor(const char* begin, const char* end) : at_(begin), end_(end) {}

  [[nodiscard]] const char* at() const { return at_; }
  [[nodiscard]] bool is_at_end() const { return at_ == end_; }

  /// Java's client reads at most 5 bytes of a varint, and 10 of a varlong.
  template <unsigned kBytesMax = 5>
  [[nodiscard, gnu::always_inline]] bool number(std::int64_t& value) {
    std::uint64_t bits = 0;
#pragma GCC unroll 10
    for (unsigned shift = 0; shift < 7 * kBytesMax; shift += 7) {
      if (at_ == end_) [[unlikely]]
        return false;
      const std::uint64_t part = static_cast<std::uint8_t>(*at_++);
      bits |= (part & 0x7F) << shift;
      if (part < 0x80) {
        value = static_cast<std::int64_t>(bits >> 1 ^ (0 - (bits & 1)));
        return true;
      }
    }
    return false;
  }
  [[nodiscard, gnu::always_inline]] bool skip(std::int64_t size_bytes) {
    if (size_bytes < 0 || size_bytes > end_ - at_) [[unlikely]]
      return false;
    at_ += size_bytes;
    return true;
  }
  /// Skips a length and its bytes. -1 means null.
  [[nodiscard, gnu::always_inline]] bool text(std::int64_t& size_bytes) {
    return number(size_bytes) && (size_bytes == -1 || skip(size_bytes));
  }

 private:
  const char* at_;
  const char* const end_;
};

struct RecordFields {
  std::int64_t time_delta_ms = 0, offset_delta = 0, key_bytes = 0;
};

/// Returns what is wrong with the next record, or nullptr.
[[gnu::always_inline]] inline const char* take_record(FieldCursor& records, RecordFields& fields) {
  std::int64_t size_bytes = 0, headers = 0;
  if (!records.number(size_bytes)) return "the batch has fewer records than its header says";
  const char* const begin = records.at();
  if (!records.skip(size_bytes)) return "the length of a record does not fit its batch";
  FieldCursor record(begin, records.at());
  if (!record.skip(1) || !record.number<10>(fields.time_delta_ms) ||
      !record.number(fields.offset_delta) || !record.text(fields.key_bytes) ||
      !record.text(size_bytes) || !record.number(headers) || headers < 0) {
    return "the fields of a record do not fit its length";
  }
  if (headers > RecordReader::kHeadersMax) return "a record has at most 65,536 headers";
  for (; headers > 0; --headers) {
    if (!record.number(size_bytes) || !record.skip(size_bytes) || !record.text(size_bytes))
      return "a header of a record has no key, or does not fit the record's length";
  }
  return record.is_at_end() ? nullptr : "a record has bytes after its last field";
}

/// A wrong time decides the code of the batch, also after other errors.
[[gnu::cold]] void add_error(Validation& result, const RecordError& error) {
  using enum RecordError::Kind;
  if (result.errors.size() < Validation::kErrorsMax) result.errors.push_back(error);
  if (error.kind == kTime) {
    result.refusal = {ErrorCode::kInvalidTimestamp,
                      "the time of a record is outside the topic's message.timestamp limits"};
  } else if (error.kind == kTimeType) {
    result.refusal = {ErrorCode::kInvalidTimestamp, "a producer must not set LogAppendTime"};
  } else if (result.refusal.code == ErrorCode::kNone) {
    result.refusal = {ErrorCode::kInvalidRecord,
                      error.kind == kNoKey ? "a topic with cleanup.policy=compact needs keys"
                                           : "the offset deltas must count from 0, without gaps"};
  }
}

Validation malformed(std::string_view why) { return {{ErrorCode::kInvalidRecord, why}}; }

Validation validate_plain(const RecordBatch& batch, std::string_view plain,
                          const RecordRules rules) {
  using enum RecordError::Kind;
  Validation result;
  std::int64_t max_time_ms = result.max_time_ms;
  const bool sets_time_type = rules.log_append_time && batch.has_one_time();
  FieldCursor records(plain.data(), plain.data() + plain.size());
  for (std::uint32_t position = 0; position < batch.records; ++position) {
    RecordFields fields;
    if (const char* const problem = take_record(records, fields)) return malformed(problem);
    const auto time_ms =
        static_cast<std::int64_t>(static_cast<std::uint64_t>(batch.base_time_ms) +
                                  static_cast<std::uint64_t>(fields.time_delta_ms));
    max_time_ms = std::max(max_time_ms, time_ms);
    if (fields.offset_delta != position) {
      add_error(result, {position, kOffsetDelta, fields.offset_delta});
    } else if (rules.needs_keys && fields.key_bytes == -1) {
      add_error(result, {position, kNoKey});
    } else if (sets_time_type) {
      add_error(result, {position, kTimeType});
    } else if ((time_ms < rules.time_ms_min || time_ms > rules.time_ms_max) && time_ms != -1 &&
               !rules.log_append_time) {
      add_error(result, {position, kTime, time_ms});
    }
  }
  if (!records.is_at_end()) return malformed("the batch has more records than its header says");
  result.max_time_ms = max_time_ms;
  return result;
}

}  // namespace

std::string RecordError::text(const RecordRules& rules) const {
  using std::to_string;
  switch (kind) {
    case Kind::kOffsetDelta:
      return "the offset delta is " + to_string(value) + ", and must be " + to_string(position);
    case Kind::kNoKey:
      return "the record has no key, and the topic has cleanup.policy=compact";
    case Kind::kTime:
      return "the time " + to_string(value) +
             (value < rules.time_ms_min ? " is before " + to_string(rules.time_ms_min) +
                                              ", the limit of message.timestamp.before.max.ms"
                                        : " is after " + to_string(rules.time_ms_max) +
                                              ", the limit of message.timestamp.after.max.ms");
    default:
      return "the producer has set the type of the time to LogAppendTime";
  }
}

Validation validate_records(const RecordBatch& batch, const RecordRules& rules) {
  return validate_plain(batch, batch.body(), rules);
}

std::optional<Validation> validate_records(const RecordBatch& batch, const RecordRules& rules,
                                           Decompressor& decompressor, std::size_t plain_bytes_max,
                                           const std::function<bool()>& goes_on) {
  switch (decompressor.run(batch, plain_bytes_max, goes_on)) {
    case Decompressor::Outcome::kOk:
      return validate_plain(batch, decompressor.plain(), rules);
    case Decompressor::Outcome::kNotPortable:
      return malformed(
          "not all consumers could decompress the records: send one stream and nothing after it, "
          "with independent blocks for lz4");
    case Decompressor::Outcome::kMalformed:
      return malformed("the records cannot be decompressed");
    case Decompressor::Outcome::kTooLarge:
      return Validation{{ErrorCode::kMessageTooLarge,
                         "after decompression, a batch has at most 64 MiB, and a request 1 GiB"}};
    default:
      return std::nullopt;
  }
}

}  // namespace sluice::kafka
