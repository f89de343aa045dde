#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {

RecordReader::RecordReader(const RecordBatch& batch, Decompressor* decompressor)
    : batch_(batch), rest_(batch.body()) {
  if (batch.compression() == Compression::kNone) return;
  using enum Decompressor::Outcome;
  if (decompressor == nullptr) decompressor = &decompressor_.emplace();
  const auto outcome = decompressor->run(batch, kPlainBytesMax, [] { return true; });
  malformed_ = outcome != kOk && outcome != kNotPortable && outcome != kLinkedBlocks;
  is_too_large_ = outcome == kTooLarge;
  rest_ = decompressor->plain();
  decompressed_bytes_ = rest_.size();
}

void RecordReader::stream_with(Decompressor& decompressor) {
  stream_.emplace(batch_, decompressor, Decompressor::kStreamBytesMax, [] { return true; });
  rest_ = {};
  malformed_ = false;
}

/// Makes `rest_` begin with a whole record, if the stream has one.
void RecordReader::load_record() {
  constexpr std::size_t kLengthBytesMax = 10;
  stream_->skip(stream_->peek(0).size() - rest_.size());
  rest_ = stream_->peek(kLengthBytesMax);
  const std::int64_t size_bytes = varint();
  rest_ =
      stream_->peek(kLengthBytesMax + static_cast<std::size_t>(size_bytes > 0 ? size_bytes : 0));
}

std::int64_t RecordReader::varint() {
  std::uint64_t bits = 0;
  for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
    const std::uint64_t part = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    bits |= (part & 0x7F) << shift;
    if (part < 0x80) return static_cast<std::int64_t>(bits >> 1 ^ (0 - (bits & 1)));
  }
  malformed_ = true;
  return 0;
}

std::optional<std::string_view> RecordReader::text() {
  const std::int64_t size_bytes = varint();
  if (size_bytes < -1 || size_bytes > std::ssize(rest_)) malformed_ = true;
  if (size_bytes < 0 || malformed_) return std::nullopt;
  const std::string_view result = rest_.substr(0, static_cast<std::size_t>(size_bytes));
  rest_.remove_prefix(result.size());
  return result;
}

std::optional<Record> RecordReader::next() {
  if (malformed_ || count_ == batch_.records) return std::nullopt;
  if (stream_) load_record();
  const char* const begin = rest_.data();
  const std::string_view fields = text().value_or("");
  if (fields.empty()) {
    malformed_ = true;
    return std::nullopt;
  }
  const std::string_view behind = rest_;
  // Nobody reads the values, so the processor does not look ahead. Most records have similar sizes.
  constexpr std::size_t kRecordsAhead = 6, kHeadBytes = 24;
  const std::size_t ahead = kRecordsAhead * static_cast<std::size_t>(behind.data() - begin);
  if (ahead + kHeadBytes < behind.size()) {
    __builtin_prefetch(&behind[ahead - 1]);
    __builtin_prefetch(&behind[ahead + kHeadBytes]);
  }
  rest_ = fields.substr(1);  // the attributes have no meaning
  Record record{.bytes = {begin, behind.data()}};
  record.time_ms = static_cast<std::int64_t>(static_cast<std::uint64_t>(batch_.base_time_ms) +
                                             static_cast<std::uint64_t>(varint()));
  if (batch_.has_one_time()) record.time_ms = batch_.max_time_ms;
  const std::int64_t position = varint();
  if (position < position_ || position > count_ + batch_.gaps) malformed_ = true;
  record.position = static_cast<std::uint32_t>(position);
  position_ = record.position + 1;
  ++count_;
  record.key = text();
  record.value = text();
  const std::int64_t headers = varint();
  if (headers < 0 || headers > kHeadersMax) malformed_ = true;
  for (std::int64_t count = 0; count < headers && !malformed_; ++count)
    record.headers.push_back({.key = text().value_or(""), .value = text()});
  rest_ = behind;
  return malformed_ ? std::nullopt : std::optional(std::move(record));
}

}  // namespace sluice::kafka
