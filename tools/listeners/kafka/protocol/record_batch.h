// Kafka's record batch, version 2. All numbers are big-endian.
//
//    0  8  base offset          21  2  attributes           43  8  producer id
//    8  4  bytes that follow    23  4  last offset delta    51  2  producer epoch
//   12  4  leader epoch         27  8  base time, ms        53  4  base sequence
//   16  1  version              35  8  highest time, ms     57  4  records
//   17  4  CRC-32C of all that follows                      61     the records, perhaps compressed
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

enum class Compression : std::uint8_t { kNone, kGzip, kSnappy, kLz4, kZstd };

struct RecordBatch {
  static constexpr std::size_t kHeaderBytes = 61;
  /// The limit of an atomic batch.
  static constexpr std::uint32_t kRecordsMax = 1u << 20;
  /// Bits of the attributes.
  static constexpr std::uint16_t kCompression = 7, kLogAppendTime = 8, kTransactional = 0x10,
                                 kControl = 0x20;

  Slice bytes{};  // with the header
  std::uint16_t attributes = 0;
  std::int64_t base_time_ms = 0;
  std::int64_t max_time_ms = 0;   // some clients leave it at -1
  std::int64_t producer_id = -1;  // -1: the producer is not idempotent
  std::int16_t producer_epoch = -1;
  std::int32_t base_sequence = -1;
  std::uint32_t records = 0;
  std::uint32_t gaps = 0;  // the offsets in it whose records compaction has removed

  [[nodiscard]] std::uint32_t offsets() const { return records + gaps; }
  [[nodiscard]] Compression compression() const { return Compression(attributes & kCompression); }
  /// Returns true for the records of a transaction, and for its marker.
  [[nodiscard]] bool is_transactional() const { return (attributes & kTransactional) != 0; }
  /// Returns true for the marker that ends a transaction.
  [[nodiscard]] bool is_control() const { return (attributes & kControl) != 0; }
  /// Returns true if `max_time_ms` is the time of each record.
  [[nodiscard]] bool has_one_time() const { return (attributes & kLogAppendTime) != 0; }
  /// Returns the records, which may be compressed.
  [[nodiscard]] std::string_view body() const { return text_of(bytes.subspan(kHeaderBytes)); }
};

struct BatchRefusal {
  ErrorCode code = ErrorCode::kNone;
  std::string_view why{};  // a literal
};

/// Checks a producer's batch: its header and its checksum. record_validator.h has the rest.
[[nodiscard]] std::expected<RecordBatch, BatchRefusal> check_batch(Slice bytes);

/// Returns the batch that an atomic batch of the log, or a base, holds for so many offsets.
/// Nothing: a native client appended it, in an encoding of its own.
[[nodiscard]] std::optional<RecordBatch> stored_batch(Slice bytes, std::uint32_t offsets);

/// Returns a batch with the fields of `header`, and with `body` as its records. Its offset is 0.
[[nodiscard]] std::string make_batch(const RecordBatch& header, std::string_view body);

/// Returns the control batch that ends a transaction. It has one record.
[[nodiscard]] std::string marker_batch(std::int64_t producer_id, std::int16_t producer_epoch,
                                       bool commits, std::int64_t time_ms);
/// Returns whether a marker commits or aborts. Nothing: the batch is not from marker_batch().
[[nodiscard]] std::optional<bool> marker_commits(const RecordBatch& batch);

/// Returns a copy of the bytes, with the `attributes` and the `max_time_ms` that `batch` has now.
[[nodiscard]] std::string with_new_times(const RecordBatch& batch);

/// Writes the two fields that the checksum leaves out: the offset, and "no leader epoch".
void set_offset(std::span<std::byte> batch, std::int64_t base_offset);
/// Call it after set_offset().
void set_leader_epoch(std::span<std::byte> batch, std::int32_t epoch);
/// The first bytes of a batch. They are all that set_offset() needs.
using OffsetHead = std::array<std::byte, 16>;

/// Makes one uncompressed batch of values without keys.
class BatchBuilder {
 public:
  [[nodiscard]] bool empty() const { return records_ == 0; }
  /// Offsets rise. They may have gaps, and lie less than 2^31 apart.
  void add(std::int64_t offset, std::int64_t time_ms, Slice value);
  /// Returns the batch, and begins a new one. Precondition: !empty().
  [[nodiscard]] std::string finish();

 private:
  std::string bytes_;
  std::uint32_t records_ = 0;
  std::int64_t base_offset_ = 0, last_offset_ = 0;
  std::int64_t base_time_ms_ = 0, max_time_ms_ = 0;
};

}  // namespace sluice::kafka
