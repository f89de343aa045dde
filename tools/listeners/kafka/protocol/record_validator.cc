#include "tools/listeners/kafka/protocol/record_validator.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {
namespace {

/// Reads the fields of records. After false, its position means nothing.
class FieldCursor {
 public:
  FieldCursor(const char* begin, const char* end) : at_(begin), end_(end) {}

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
  /// Returns a cursor for the next bytes. This one continues after them.
  [[nodiscard, gnu::always_inline]] std::optional<FieldCursor> enter(std::int64_t size_bytes) {
    const char* const begin = at_;
    if (!skip(size_bytes)) return std::nullopt;
    return FieldCursor(begin, at_);
  }
  [[nodiscard]] const char* at() const { return at_; }

 private:
  const char* at_;
  const char* const end_;
};

/// Does the same in a stream. Read a cursor from enter() to its end before its parent continues.
class StreamCursor {
 public:
  explicit StreamCursor(PlainStream& stream, std::size_t end = kNoEnd)
      : stream_(stream), end_(end) {}

  [[nodiscard]] bool is_at_end() {
    return end_ == kNoEnd ? stream_.peek(1).empty() : stream_.position() == end_;
  }
  template <unsigned kBytesMax = 5>
  [[nodiscard]] bool number(std::int64_t& value) {
    const std::string_view bytes = stream_.peek(kBytesMax);
    FieldCursor field(bytes.data(), bytes.data() + bytes.size());
    return field.number<kBytesMax>(value) && skip(field.at() - bytes.data());
  }
  [[nodiscard]] bool skip(std::int64_t size_bytes) {
    return fits(size_bytes) && stream_.skip(static_cast<std::size_t>(size_bytes));
  }
  [[nodiscard]] bool text(std::int64_t& size_bytes) {
    return number(size_bytes) && (size_bytes == -1 || skip(size_bytes));
  }
  [[nodiscard]] std::optional<StreamCursor> enter(std::int64_t size_bytes) {
    if (!fits(size_bytes)) return std::nullopt;
    return StreamCursor(stream_, stream_.position() + static_cast<std::size_t>(size_bytes));
  }

 private:
  static constexpr std::size_t kNoEnd = std::numeric_limits<std::size_t>::max();

  [[nodiscard]] bool fits(std::int64_t size_bytes) const {
    return size_bytes >= 0 && static_cast<std::size_t>(size_bytes) <= end_ - stream_.position();
  }

  PlainStream& stream_;
  const std::size_t end_;
};

struct RecordFields {
  std::int64_t time_delta_ms = 0, offset_delta = 0, key_bytes = 0;
};

/// Returns what is wrong with the next record, or nullptr.
template <class Cursor>
[[gnu::always_inline]] inline const char* take_record(Cursor& records, RecordFields& fields) {
  std::int64_t size_bytes = 0, headers = 0;
  if (!records.number(size_bytes)) return "the batch has fewer records than its header says";
  std::optional<Cursor> entered = records.enter(size_bytes);
  if (!entered) return "the length of a record does not fit its batch";
  Cursor& record = *entered;
  if (!record.skip(1) || !record.template number<10>(fields.time_delta_ms) ||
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

template <class Cursor, class OnRecord>
Validation validate_each(const RecordBatch& batch, Cursor records, const RecordRules rules,
                         OnRecord on_record) {
  using enum RecordError::Kind;
  Validation result;
  std::int64_t max_time_ms = result.max_time_ms;
  const bool sets_time_type = rules.log_append_time && batch.has_one_time();
  for (std::uint32_t position = 0; position < batch.records; ++position) {
    RecordFields fields;
    if (const char* const problem = take_record(records, fields)) return malformed(problem);
    const auto time_ms =
        static_cast<std::int64_t>(static_cast<std::uint64_t>(batch.base_time_ms) +
                                  static_cast<std::uint64_t>(fields.time_delta_ms));
    max_time_ms = std::max(max_time_ms, time_ms);
    on_record(position, time_ms);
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

Validation validate_plain(const RecordBatch& batch, std::string_view plain,
                          const RecordRules& rules) {
  return validate_each(batch, FieldCursor(plain.data(), plain.data() + plain.size()), rules,
                       [](std::uint32_t, std::int64_t) {});
}

/// Calls `validate` if the outcome of the decompression allows the batch.
template <class Validate>
std::optional<Validation> judge_outcome(Decompressor::Outcome outcome, const RecordRules& rules,
                                        Validate validate) {
  using enum Decompressor::Outcome;
  if (outcome == kOk || (outcome == kLinkedBlocks && rules.is_old_format)) {
    Validation result = validate();
    result.has_linked_blocks = outcome == kLinkedBlocks && result.refusal.code == ErrorCode::kNone;
    return result;
  }
  if (outcome == kInterrupted) return std::nullopt;
  if (outcome == kMalformed) return malformed("the records cannot be decompressed");
  if (outcome == kTooLarge) {
    return Validation{
        {ErrorCode::kMessageTooLarge,
         rules.is_old_format && !rules.needs_keys
             ? "after decompression, a request has at most 1 GiB"
             : "after decompression, a batch has at most 64 MiB, and a request 1 GiB"}};
  }
  return malformed(
      "not all consumers could decompress the records: send one stream and nothing after it, "
      "with independent blocks for lz4");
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
  return judge_outcome(decompressor.run(batch, plain_bytes_max, goes_on), rules,
                       [&] { return validate_plain(batch, decompressor.plain(), rules); });
}

std::optional<Validation> validate_stream(
    const RecordBatch& batch, const RecordRules& rules, PlainStream& stream,
    const std::function<void(std::uint32_t, std::int64_t)>& on_record) {
  Validation result = validate_each(batch, StreamCursor(stream), rules,
                                    [&](std::uint32_t position, std::int64_t time_ms) {
                                      if (on_record) on_record(position, time_ms);
                                    });
  // Without an outcome, a malformed record has ended the validation early.
  return judge_outcome(stream.outcome().value_or(Decompressor::Outcome::kOk), rules,
                       [&] { return std::move(result); });
}

}  // namespace sluice::kafka
