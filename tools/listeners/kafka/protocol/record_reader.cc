#include "tools/listeners/kafka/protocol/record_reader.h"

#include <isa-l/igzip_lib.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zstd.h>

#include <memory>

namespace sluice::kafka {
namespace {

constexpr std::size_t kStepBytes = 64u << 10;

/// What one call of a decompressor did.
struct Step {
  std::size_t read_bytes = 0;
  std::size_t written_bytes = 0;
  bool ended = false;
  bool failed = false;
};

/// Calls `decompress(input, output)` until the stream ends.
template <class Decompress>
bool decompress_in_steps(std::string_view input, std::string& plain, Decompress decompress) {
  while (plain.size() <= RecordReader::kPlainBytesMax) {
    const std::size_t before = plain.size();
    plain.resize(before + kStepBytes);
    const Step step = decompress(input, std::span(plain).subspan(before));
    if (step.failed) return false;
    plain.resize(before + step.written_bytes);
    input.remove_prefix(step.read_bytes);
    if (step.ended) return true;
    if (step.read_bytes == 0 && step.written_bytes == 0) return false;
  }
  return false;
}

bool decompress_gzip(std::string_view bytes, std::string& plain) {
  const auto state = std::make_unique<inflate_state>();
  ::isal_inflate_init(state.get());
  state->crc_flag = ISAL_GZIP;
  return decompress_in_steps(bytes, plain, [&](std::string_view input, std::span<char> output) {
    state->next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(input.data()));
    state->avail_in = static_cast<std::uint32_t>(input.size());
    state->next_out = reinterpret_cast<std::uint8_t*>(output.data());
    state->avail_out = static_cast<std::uint32_t>(output.size());
    const int result = ::isal_inflate(state.get());
    return Step{input.size() - state->avail_in, output.size() - state->avail_out,
                state->block_state == ISAL_BLOCK_FINISH, result != ISAL_DECOMP_OK};
  });
}

bool decompress_lz4(std::string_view bytes, std::string& plain) {
  LZ4F_dctx* state = nullptr;
  if (::LZ4F_isError(::LZ4F_createDecompressionContext(&state, LZ4F_VERSION)) != 0) return false;
  const std::unique_ptr<LZ4F_dctx, decltype(&::LZ4F_freeDecompressionContext)> owner(
      state, &::LZ4F_freeDecompressionContext);
  return decompress_in_steps(bytes, plain, [&](std::string_view input, std::span<char> output) {
    Step step{input.size(), output.size()};
    const std::size_t result = ::LZ4F_decompress(state, output.data(), &step.written_bytes,
                                                 input.data(), &step.read_bytes, nullptr);
    step.ended = result == 0;
    step.failed = ::LZ4F_isError(result) != 0;
    return step;
  });
}

bool decompress_zstd(std::string_view bytes, std::string& plain) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&::ZSTD_freeDCtx)> state(::ZSTD_createDCtx(),
                                                                     &::ZSTD_freeDCtx);
  if (!state) return false;
  return decompress_in_steps(bytes, plain, [&](std::string_view input, std::span<char> output) {
    ZSTD_inBuffer from{input.data(), input.size(), 0};
    ZSTD_outBuffer to{output.data(), output.size(), 0};
    const std::size_t result = ::ZSTD_decompressStream(state.get(), &to, &from);
    return Step{from.pos, to.pos, result == 0 && from.pos == from.size,
                ::ZSTD_isError(result) != 0};
  });
}

bool decompress_snappy_block(std::string_view block, std::string& plain) {
  std::size_t size_bytes = 0;
  if (::snappy_uncompressed_length(block.data(), block.size(), &size_bytes) != SNAPPY_OK)
    return false;
  const std::size_t before = plain.size();
  if (size_bytes > RecordReader::kPlainBytesMax - before) return false;
  plain.resize(before + size_bytes);
  return ::snappy_uncompress(block.data(), block.size(), &plain[before], &size_bytes) == SNAPPY_OK;
}

/// librdkafka sends one block. Java sends a header of 16 bytes, then blocks behind their sizes.
bool decompress_snappy(std::string_view bytes, std::string& plain) {
  constexpr std::size_t kHeaderBytes = 16;
  if (bytes.size() < kHeaderBytes || !bytes.starts_with("\x82SNAPPY"))
    return decompress_snappy_block(bytes, plain);
  Codec blocks(slice_of(bytes.substr(kHeaderBytes)), 0, /*flexible=*/false);
  while (!blocks.rest().empty()) {
    Bytes block;
    code_bytes(blocks, block);
    if (!blocks.ok() || !decompress_snappy_block(block, plain)) return false;
  }
  return true;
}

bool decompress(Compression compression, std::string_view bytes, std::string& plain) {
  switch (compression) {
    case Compression::kGzip:
      return decompress_gzip(bytes, plain);
    case Compression::kSnappy:
      return decompress_snappy(bytes, plain);
    case Compression::kLz4:
      return decompress_lz4(bytes, plain);
    case Compression::kZstd:
      return decompress_zstd(bytes, plain);
    default:
      return false;
  }
}

}  // namespace

RecordReader::RecordReader(const RecordBatch& batch)
    : batch_(batch), rest_(text_of(batch.bytes.subspan(RecordBatch::kHeaderBytes))) {
  if (batch.compression() == Compression::kNone) return;
  malformed_ = !decompress(batch.compression(), rest_, plain_);
  rest_ = plain_;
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
  if (malformed_ || position_ == batch_.records) return std::nullopt;
  const std::string_view fields = text().value_or("");
  if (fields.empty()) {
    malformed_ = true;
    return std::nullopt;
  }
  const std::string_view behind = rest_;
  rest_ = fields.substr(1);  // the attributes have no meaning
  Record record{.position = position_++};
  record.time_ms = static_cast<std::int64_t>(static_cast<std::uint64_t>(batch_.base_time_ms) +
                                             static_cast<std::uint64_t>(varint()));
  if (batch_.has_one_time()) record.time_ms = batch_.max_time_ms;
  if (varint() != record.position) malformed_ = true;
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
