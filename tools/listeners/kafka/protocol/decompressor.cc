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
  open(batch, plain_bytes_max);
  while (goes_on())
    if (const std::optional<Outcome> outcome = step()) return *outcome;
  return Outcome::kInterrupted;
}

void Decompressor::open(const RecordBatch& batch, std::size_t plain_bytes_max) {
  if (std::exchange(is_inside_frame_, false)) {
    contexts_->lz4.reset();
    contexts_->zstd.reset();
  }
  codec_ = batch.compression();
  body_ = input_ = batch.body();
  plain_bytes_max_ = plain_bytes_max;
  size_bytes_ = dropped_bytes_ = 0;
  has_begun_ = false;
}

std::optional<Decompressor::Outcome> Decompressor::step() {
  const bool is_first = !std::exchange(has_begun_, true);
  switch (codec_) {
    case Compression::kGzip:
      return gzip(is_first);
    case Compression::kSnappy:
      return snappy(is_first);
    case Compression::kLz4:
      return lz4();
    case Compression::kZstd:
      return zstd();
    default:
      return Outcome::kMalformed;
  }
}

void Decompressor::drop(std::size_t size_bytes) {
  if (size_bytes == 0) return;
  std::copy(plain_.get() + size_bytes, plain_.get() + size_bytes_, plain_.get());
  size_bytes_ -= size_bytes;
  dropped_bytes_ += size_bytes;
}

void Decompressor::shrink(std::size_t kept_bytes_max) {
  size_bytes_ = 0;
  if (is_inside_frame_) contexts_->zstd.reset();
  if (capacity_bytes_ <= kept_bytes_max) return;
  plain_.reset();
  capacity_bytes_ = 0;
}

char* Decompressor::reserve(std::size_t size_bytes) {
  if (const std::size_t needed = size_bytes_ + size_bytes; needed > capacity_bytes_) {
    // A step at the limit needs no further copy.
    const bool is_last = 2 * capacity_bytes_ >= plain_bytes_max_;
    capacity_bytes_ = std::max(needed, is_last ? plain_bytes_max_ + 1 : 2 * capacity_bytes_);
    auto larger = std::make_unique_for_overwrite<char[]>(capacity_bytes_);
    std::copy_n(plain_.get(), size_bytes_, larger.get());
    plain_ = std::move(larger);
  }
  return plain_.get() + size_bytes_;
}

/// Calls `decompress(input, output)` once.
template <class Decompress>
std::optional<Decompressor::Outcome> Decompressor::step_with(Decompress decompress) {
  const std::size_t room = std::min(kStepOutputBytes, plain_bytes_max_ + 1 - written_bytes());
  const Step done = decompress(input_.substr(0, kStepInputBytes), std::span(reserve(room), room));
  if (done.failed) return Outcome::kMalformed;
  size_bytes_ += done.written_bytes;
  input_.remove_prefix(done.read_bytes);
  if (written_bytes() > plain_bytes_max_) return Outcome::kTooLarge;
  if (done.ended) return input_.empty() ? Outcome::kOk : Outcome::kNotPortable;
  if (done.read_bytes == 0 && done.written_bytes == 0) return Outcome::kMalformed;
  return std::nullopt;
}

std::optional<Decompressor::Outcome> Decompressor::gzip(bool is_first) {
  if (!contexts_->gzip) contexts_->gzip = std::make_unique<inflate_state>();
  inflate_state* const state = contexts_->gzip.get();
  if (is_first) {
    ::isal_inflate_init(state);
    state->crc_flag = ISAL_GZIP;
  }
  return step_with([&](std::string_view from, std::span<char> to) {
    state->next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(from.data()));
    state->avail_in = static_cast<std::uint32_t>(from.size());
    state->next_out = reinterpret_cast<std::uint8_t*>(to.data());
    state->avail_out = static_cast<std::uint32_t>(to.size());
    const int result = ::isal_inflate(state);
    return Step{from.size() - state->avail_in, to.size() - state->avail_out,
                state->block_state == ISAL_BLOCK_FINISH, result != ISAL_DECOMP_OK};
  });
}

std::optional<Decompressor::Outcome> Decompressor::lz4() {
  if (!contexts_->lz4) {
    LZ4F_dctx* made = nullptr;
    SLUICE_CHECK(::LZ4F_isError(::LZ4F_createDecompressionContext(&made, LZ4F_VERSION)) == 0);
    contexts_->lz4.reset(made);
  }
  const std::optional<Outcome> outcome = step_with([&](std::string_view from, std::span<char> to) {
    Step done{from.size(), to.size()};
    const std::size_t result =
        ::LZ4F_decompress(contexts_->lz4.get(), to.data(), &done.written_bytes, from.data(),
                          &done.read_bytes, nullptr);
    done.ended = result == 0;
    done.failed = ::LZ4F_isError(result) != 0;
    return done;
  });
  is_inside_frame_ = outcome != Outcome::kOk;
  if (is_inside_frame_) return outcome;
  constexpr std::size_t kFlagsAt = 4;
  constexpr char kIndependentBlocks = 0x20, kDictionary = 0x01;
  if (!body_.starts_with("\x04\x22\x4d\x18") || (body_[kFlagsAt] & kDictionary) != 0)
    return Outcome::kNotPortable;
  return (body_[kFlagsAt] & kIndependentBlocks) != 0 ? Outcome::kOk : Outcome::kLinkedBlocks;
}

/// Several frames may follow each other.
std::optional<Decompressor::Outcome> Decompressor::zstd() {
  if (!contexts_->zstd) contexts_->zstd.reset(::ZSTD_createDCtx());
  ZSTD_DCtx* const state = contexts_->zstd.get();
  SLUICE_CHECK(state != nullptr);
  const std::optional<Outcome> outcome = step_with([&](std::string_view from, std::span<char> to) {
    ZSTD_inBuffer in{from.data(), from.size(), 0};
    ZSTD_outBuffer out{to.data(), to.size(), 0};
    const std::size_t result = ::ZSTD_decompressStream(state, &out, &in);
    return Step{in.pos, out.pos, result == 0 && in.pos == input_.size(),
                ::ZSTD_isError(result) != 0};
  });
  is_inside_frame_ = !outcome;
  if (outcome && (outcome != Outcome::kOk || ::ZSTD_sizeof_DCtx(state) > kZstdKeptBytesMax))
    contexts_->zstd.reset();
  return outcome;
}

Decompressor::Outcome Decompressor::snappy_block(std::string_view block) {
  std::size_t size_bytes = 0;
  // Three bytes give at most 64.
  if (::snappy_uncompressed_length(block.data(), block.size(), &size_bytes) != SNAPPY_OK ||
      size_bytes / 22 > block.size()) {
    return Outcome::kMalformed;
  }
  if (size_bytes > plain_bytes_max_ - written_bytes()) return Outcome::kTooLarge;
  char* const output = reserve(size_bytes + 1);  // never null
  if (::snappy_uncompress(block.data(), block.size(), output, &size_bytes) != SNAPPY_OK)
    return Outcome::kMalformed;
  size_bytes_ += size_bytes;
  return Outcome::kOk;
}

/// librdkafka sends one block. Java sends a header of 16 bytes, then blocks after their sizes.
std::optional<Decompressor::Outcome> Decompressor::snappy(bool is_first) {
  constexpr std::size_t kHeaderBytes = 16, kLengthBytes = 4;
  if (is_first) {
    if (body_.size() < kHeaderBytes || !body_.starts_with("\x82SNAPPY")) return snappy_block(body_);
    if (body_[7] != 0) return Outcome::kMalformed;  // the name has 8 bytes
    input_.remove_prefix(kHeaderBytes);
  }
  if (!input_.empty()) {
    const std::size_t size_bytes = Codec(slice_of(input_), 0, false).integer(0, kLengthBytes);
    if (input_.size() < kLengthBytes || size_bytes > input_.size() - kLengthBytes)
      return Outcome::kMalformed;
    const Outcome outcome = snappy_block(input_.substr(kLengthBytes, size_bytes));
    if (outcome != Outcome::kOk) return outcome;
    input_.remove_prefix(kLengthBytes + size_bytes);
    if (!input_.empty()) return std::nullopt;
  }
  const auto version =
      static_cast<std::int32_t>(Codec(slice_of(body_.substr(8)), 0, false).integer(0, 4));
  return version >= 1 ? Outcome::kOk : Outcome::kNotPortable;  // snappy-java refuses it
}

}  // namespace sluice::kafka
