#include "tools/listeners/kafka/protocol/record_batch.h"

#include <isa-l/crc.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::size_t kLengthAt = 8, kLeaderEpochAt = 12, kVersionAt = 16, kCrcAt = 17,
                      kAttributesAt = 21, kLastDeltaAt = 23, kBaseTimeAt = 27, kMaxTimeAt = 35,
                      kProducerAt = 43, kProducerEpochAt = 51, kSequenceAt = 53, kRecordsAt = 57;
constexpr std::string_view kNeedsAllRecords = "the batch needs one record for each of its offsets";
/// The record of a marker. Its key has a version and the type, and its value a version and the
/// coordinator's epoch. All are 0, but for the type of a commit.
constexpr std::string_view kAbortRecord{"\x20\0\0\0\x08\0\0\0\0\x0c\0\0\0\0\0\0\0", 17},
    kCommitRecord{"\x20\0\0\0\x08\0\0\0\1\x0c\0\0\0\0\0\0\0", 17};

static_assert(std::endian::native == std::endian::little);

template <class Number>
Number load(Slice bytes, std::size_t at) {
  Number value;
  std::memcpy(&value, bytes.data() + at, sizeof value);
  return std::byteswap(value);
}

template <class Number>
void store(std::span<std::byte> bytes, std::size_t at, Number value) {
  value = std::byteswap(value);
  std::memcpy(bytes.data() + at, &value, sizeof value);
}

std::uint32_t checksum_of(Slice batch) {
  const Slice covered = batch.subspan(kAttributesAt);
  // ISA-L only reads the bytes.
  auto* const data = reinterpret_cast<unsigned char*>(const_cast<std::byte*>(covered.data()));
  return ~::crc32_iscsi(data, static_cast<int>(covered.size()), ~0u);
}

std::unexpected<BatchRefusal> refused(ErrorCode code, std::string_view why) {
  return std::unexpected(BatchRefusal{code, why});
}

std::expected<RecordBatch, BatchRefusal> read_batch_header(Slice bytes) {
  if (bytes.size() > kVersionAt && bytes[kVersionAt] < std::byte{2}) {
    return refused(ErrorCode::kUnsupportedForMessageFormat,
                   "records need the format of Kafka 0.11 or later");
  }
  if (bytes.size() < RecordBatch::kHeaderBytes || bytes[kVersionAt] != std::byte{2})
    return refused(ErrorCode::kInvalidRecord, "this is no record batch");
  if (load<std::uint32_t>(bytes, kLengthAt) != bytes.size() - kLeaderEpochAt)
    return refused(ErrorCode::kInvalidRecord, "send exactly one whole batch for each partition");
  RecordBatch batch{.bytes = bytes,
                    .attributes = load<std::uint16_t>(bytes, kAttributesAt),
                    .base_time_ms = load<std::int64_t>(bytes, kBaseTimeAt),
                    .max_time_ms = load<std::int64_t>(bytes, kMaxTimeAt),
                    .producer_id = load<std::int64_t>(bytes, kProducerAt),
                    .producer_epoch = load<std::int16_t>(bytes, kProducerEpochAt),
                    .base_sequence = load<std::int32_t>(bytes, kSequenceAt),
                    .records = load<std::uint32_t>(bytes, kRecordsAt)};
  const std::uint32_t offsets = load<std::uint32_t>(bytes, kLastDeltaAt) + 1;
  if (batch.records == 0 || offsets < batch.records)
    return refused(ErrorCode::kInvalidRecord, kNeedsAllRecords);
  batch.gaps = offsets - batch.records;
  if (batch.records > RecordBatch::kRecordsMax)
    return refused(ErrorCode::kMessageTooLarge, "a batch has at most 1,048,576 records");
  if (batch.compression() > Compression::kZstd)
    return refused(ErrorCode::kUnsupportedCompressionType, "the compression is not known");
  return batch;
}

/// Fills the first bytes of `bytes`. The records follow them already.
void write_batch_header(std::string& bytes, const RecordBatch& header, std::int64_t base_offset) {
  const std::span<std::byte> batch = std::as_writable_bytes(std::span(bytes));
  set_offset(batch, base_offset);
  store(batch, kLengthAt, static_cast<std::uint32_t>(batch.size() - kLeaderEpochAt));
  batch[kVersionAt] = std::byte{2};
  store(batch, kAttributesAt, header.attributes);
  store(batch, kLastDeltaAt, header.offsets() - 1);
  store(batch, kBaseTimeAt, header.base_time_ms);
  store(batch, kMaxTimeAt, header.max_time_ms);
  store(batch, kProducerAt, header.producer_id);
  store(batch, kProducerEpochAt, header.producer_epoch);
  store(batch, kSequenceAt, header.base_sequence);
  store(batch, kRecordsAt, header.records);
  store(batch, kCrcAt, checksum_of(batch));
}

void append_varint(std::string& bytes, std::int64_t value) {
  auto left = static_cast<std::uint64_t>(value) << 1 ^ static_cast<std::uint64_t>(value >> 63);
  for (; left >= 0x80; left >>= 7) bytes.push_back(static_cast<char>(left | 0x80));
  bytes.push_back(static_cast<char>(left));
}

}  // namespace

std::expected<RecordBatch, BatchRefusal> check_batch(Slice bytes) {
  const std::expected<RecordBatch, BatchRefusal> batch = read_batch_header(bytes);
  if (!batch) return batch;
  if (batch->gaps != 0) return refused(ErrorCode::kInvalidRecord, kNeedsAllRecords);
  if (batch->is_control())
    return refused(ErrorCode::kInvalidRecord, "a producer must not send a control batch");
  if (checksum_of(bytes) != load<std::uint32_t>(bytes, kCrcAt))
    return refused(ErrorCode::kCorruptMessage, "the checksum of the batch is wrong");
  return batch;
}

std::optional<RecordBatch> stored_batch(Slice bytes, std::uint32_t offsets) {
  const std::expected<RecordBatch, BatchRefusal> batch = read_batch_header(bytes);
  return batch && batch->offsets() == offsets ? std::optional(*batch) : std::nullopt;
}

std::string make_batch(const RecordBatch& header, std::string_view body) {
  std::string bytes;
  bytes.reserve(RecordBatch::kHeaderBytes + body.size());
  bytes.append(RecordBatch::kHeaderBytes, '\0').append(body);
  write_batch_header(bytes, header, 0);
  return bytes;
}

std::string marker_batch(std::int64_t producer_id, std::int16_t producer_epoch, bool commits,
                         std::int64_t time_ms) {
  return make_batch({.attributes = RecordBatch::kTransactional | RecordBatch::kControl,
                     .base_time_ms = time_ms,
                     .max_time_ms = time_ms,
                     .producer_id = producer_id,
                     .producer_epoch = producer_epoch,
                     .records = 1},
                    commits ? kCommitRecord : kAbortRecord);
}

std::optional<bool> marker_commits(const RecordBatch& batch) {
  if (!batch.is_control() || (batch.body() != kCommitRecord && batch.body() != kAbortRecord))
    return std::nullopt;
  return batch.body() == kCommitRecord;
}

std::string with_new_times(const RecordBatch& batch) {
  std::string copy(text_of(batch.bytes));
  const std::span<std::byte> bytes = std::as_writable_bytes(std::span(copy));
  store(bytes, kAttributesAt, batch.attributes);
  store(bytes, kMaxTimeAt, batch.max_time_ms);
  store(bytes, kCrcAt, checksum_of(bytes));
  return copy;
}

void set_offset(std::span<std::byte> batch, std::int64_t base_offset) {
  static_assert(sizeof(OffsetHead) == kVersionAt);
  store(batch, 0, base_offset);
  store(batch, kLeaderEpochAt, std::int32_t{-1});
}

void set_leader_epoch(std::span<std::byte> batch, std::int32_t epoch) {
  store(batch, kLeaderEpochAt, epoch);
}

void BatchBuilder::add(std::int64_t offset, std::int64_t time_ms, Slice value) {
  if (records_++ == 0) {
    bytes_.assign(RecordBatch::kHeaderBytes, '\0');
    base_offset_ = offset;
    base_time_ms_ = max_time_ms_ = time_ms;
  }
  last_offset_ = offset;
  max_time_ms_ = std::max(max_time_ms_, time_ms);
  std::string front(1, '\0');  // the attributes
  append_varint(front, time_ms - base_time_ms_);
  append_varint(front, offset - base_offset_);
  append_varint(front, -1);  // no key
  append_varint(front, std::ssize(value));
  append_varint(bytes_, std::ssize(front) + std::ssize(value) + 1);
  bytes_.append(front).append(text_of(value)).push_back('\0');  // no headers
}

std::string BatchBuilder::finish() {
  const auto offsets = static_cast<std::uint32_t>(last_offset_ - base_offset_ + 1);
  write_batch_header(bytes_,
                     {.base_time_ms = base_time_ms_,
                      .max_time_ms = max_time_ms_,
                      .records = records_,
                      .gaps = offsets - records_},
                     base_offset_);
  records_ = 0;
  return std::exchange(bytes_, {});
}

}  // namespace sluice::kafka
