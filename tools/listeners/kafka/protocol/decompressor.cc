#include "tools/listeners/kafka/protocol/decompressor.h"

#include <isa-l/igzip_lib.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zstd.h>

#include <algorithm>
#include <span>
#include <utility>

#include "wire/check.h"

namespace sluice::kafka {
namespace {

/// The input of a step is limited too: a block without output can take microseconds for its tables.
constexpr std::size_t kStepInputBytes = 16u << 10, kStepOutputBytes = 256u << 10;
/// A frame of zstd can ask for a window of 128 MiB. Level 3 takes 2 MiB.
constexpr std::size_t kZstdKeptBytesMax = 16u << 20;

/// What one call of a library did.
struct Step {
  std::size_t read_bytes = 0;
  std::size_t written_bytes = 0;
  bool ended = false;
  bool failed = false;
};

}  // namespace

/// Each is made at its first use.
struct Decompressor::Contexts {
  std::unique_ptr<inflate_state> gzip;
  std::unique_ptr<LZ4F_dctx, decltype(&::LZ4F_freeDecompressionContext)> lz4{
      nullptr, &::LZ4F_freeDecompressionContext};
  std::unique_ptr<ZSTD_DCtx, decltype(&::ZSTD_freeDCtx)> zstd{nullptr, &::ZSTD_freeDCtx};
};

Decompressor::Decompressor() : contexts_(std::make_unique<Contexts>()) {}
Decompressor::~Decompressor() = default;

Decompressor::Outcome Decompressor::run(const RecordBatch& batch, std::size_t plain_bytes_max,
                                        const std::function<bool()>& goes_on) {
  size_bytes_ = 0;
  const Limits limits{plain_bytes_max, goes_on};
  switch (batch.compression()) {
    case Compression::kGzip:
      return gzip(batch.body(), limits);
    case Compression::kSnappy:
      return snappy(batch.body(), limits);
    case Compression::kLz4:
      return lz4(batch.body(), limits);
    case Compression::kZstd:
      return zstd(batch.body(), limits);
    default:
      return Outcome::kMalformed;
  }
}

void Decompressor::shrink(std::size_t kept_bytes_max) {
  size_bytes_ = 0;
  if (capacity_bytes_ <= kept_bytes_max) return;
  plain_.reset();
  capacity_bytes_ = 0;
}

char* Decompressor::reserve(std::size_t size_bytes, const Limits& limits) {
  if (const std::size_t needed = size_bytes_ + size_bytes; needed > capacity_bytes_) {
    // A step at the limit needs no further copy.
    const bool is_last = 2 * capacity_bytes_ >= limits.plain_bytes_max;
    capacity_bytes_ = std::max(needed, is_last ? limits.plain_bytes_max + 1 : 2 * capacity_bytes_);
    auto larger = std::make_unique_for_overwrite<char[]>(capacity_bytes_);
    std::copy_n(plain_.get(), size_bytes_, larger.get());
    plain_ = std::move(larger);
  }
  return plain_.get() + size_bytes_;
}

/// Calls `decompress(input, output)` until the stream ends.
template <class Decompress>
Decompressor::Outcome Decompressor::in_steps(std::string_view input, const Limits& limits,
                                             Decompress decompress) {
  while (limits.goes_on()) {
    const std::size_t room = std::min(kStepOutputBytes, limits.plain_bytes_max + 1 - size_bytes_);
    const Step step =
        decompress(input.substr(0, kStepInputBytes), std::span(reserve(room, limits), room));
    if (step.failed) return Outcome::kMalformed;
    size_bytes_ += step.written_bytes;
    input.remove_prefix(step.read_bytes);
    if (size_bytes_ > limits.plain_bytes_max) return Outcome::kTooLarge;
    if (step.ended) return input.empty() ? Outcome::kOk : Outcome::kNotPortable;
    if (step.read_bytes == 0 && step.written_bytes == 0) return Outcome::kMalformed;
  }
  return Outcome::kInterrupted;
}

Decompressor::Outcome Decompressor::gzip(std::string_view input, const Limits& limits) {
  if (!contexts_->gzip) contexts_->gzip = std::make_unique<inflate_state>();
  inflate_state* const state = contexts_->gzip.get();
  ::isal_inflate_init(state);
  state->crc_flag = ISAL_GZIP;
  return in_steps(input, limits, [&](std::string_view from, std::span<char> to) {
    state->next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(from.data()));
    state->avail_in = static_cast<std::uint32_t>(from.size());
    state->next_out = reinterpret_cast<std::uint8_t*>(to.data());
    state->avail_out = static_cast<std::uint32_t>(to.size());
    const int result = ::isal_inflate(state);
    return Step{from.size() - state->avail_in, to.size() - state->avail_out,
                state->block_state == ISAL_BLOCK_FINISH, result != ISAL_DECOMP_OK};
  });
}

Decompressor::Outcome Decompressor::lz4(std::string_view input, const Limits& limits) {
  if (!contexts_->lz4) {
    LZ4F_dctx* made = nullptr;
    SLUICE_CHECK(::LZ4F_isError(::LZ4F_createDecompressionContext(&made, LZ4F_VERSION)) == 0);
    contexts_->lz4.reset(made);
  }
  const Outcome outcome = in_steps(input, limits, [&](std::string_view from, std::span<char> to) {
    Step step{from.size(), to.size()};
    const std::size_t result =
        ::LZ4F_decompress(contexts_->lz4.get(), to.data(), &step.written_bytes, from.data(),
                          &step.read_bytes, nullptr);
    step.ended = result == 0;
    step.failed = ::LZ4F_isError(result) != 0;
    return step;
  });
  // The context is ready for the next frame only after a whole one.
  if (outcome != Outcome::kOk) {
    contexts_->lz4.reset();
    return outcome;
  }
  constexpr std::size_t kFlagsAt = 4;
  constexpr char kIndependentBlocks = 0x20, kDictionary = 0x01;
  const bool is_portable =
      input.starts_with("\x04\x22\x4d\x18") &&
      (input[kFlagsAt] & (kIndependentBlocks | kDictionary)) == kIndependentBlocks;
  return is_portable ? Outcome::kOk : Outcome::kNotPortable;
}

/// Several frames may follow each other.
Decompressor::Outcome Decompressor::zstd(std::string_view input, const Limits& limits) {
  if (!contexts_->zstd) contexts_->zstd.reset(::ZSTD_createDCtx());
  ZSTD_DCtx* const state = contexts_->zstd.get();
  SLUICE_CHECK(state != nullptr);
  std::size_t unread_bytes = input.size();
  const Outcome outcome = in_steps(input, limits, [&](std::string_view from, std::span<char> to) {
    ZSTD_inBuffer in{from.data(), from.size(), 0};
    ZSTD_outBuffer out{to.data(), to.size(), 0};
    const std::size_t result = ::ZSTD_decompressStream(state, &out, &in);
    unread_bytes -= in.pos;
    return Step{in.pos, out.pos, result == 0 && unread_bytes == 0, ::ZSTD_isError(result) != 0};
  });
  if (outcome != Outcome::kOk || ::ZSTD_sizeof_DCtx(state) > kZstdKeptBytesMax)
    contexts_->zstd.reset();
  return outcome;
}

Decompressor::Outcome Decompressor::snappy_block(std::string_view block, const Limits& limits) {
  if (!limits.goes_on()) return Outcome::kInterrupted;
  std::size_t size_bytes = 0;
  // Three bytes give at most 64.
  if (::snappy_uncompressed_length(block.data(), block.size(), &size_bytes) != SNAPPY_OK ||
      size_bytes / 22 > block.size()) {
    return Outcome::kMalformed;
  }
  if (size_bytes > limits.plain_bytes_max - size_bytes_) return Outcome::kTooLarge;
  char* const output = reserve(size_bytes + 1, limits);  // never null
  if (::snappy_uncompress(block.data(), block.size(), output, &size_bytes) != SNAPPY_OK)
    return Outcome::kMalformed;
  size_bytes_ += size_bytes;
  return Outcome::kOk;
}

/// librdkafka sends one block. Java sends a header of 16 bytes, then blocks after their sizes.
Decompressor::Outcome Decompressor::snappy(std::string_view input, const Limits& limits) {
  constexpr std::size_t kHeaderBytes = 16, kSizeBytes = 4;
  if (input.size() < kHeaderBytes || !input.starts_with("\x82SNAPPY"))
    return snappy_block(input, limits);
  if (input[7] != 0) return Outcome::kMalformed;  // the name has 8 bytes
  const auto version =
      static_cast<std::int32_t>(Codec(slice_of(input.substr(8)), 0, false).integer(0, 4));
  for (input.remove_prefix(kHeaderBytes); !input.empty();) {
    const std::size_t size_bytes = Codec(slice_of(input), 0, false).integer(0, kSizeBytes);
    if (input.size() < kSizeBytes || size_bytes > input.size() - kSizeBytes)
      return Outcome::kMalformed;
    const Outcome outcome = snappy_block(input.substr(kSizeBytes, size_bytes), limits);
    if (outcome != Outcome::kOk) return outcome;
    input.remove_prefix(kSizeBytes + size_bytes);
  }
  return version >= 1 ? Outcome::kOk : Outcome::kNotPortable;  // snappy-java refuses it
}

}  // namespace sluice::kafka
