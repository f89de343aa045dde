#include "engine/codec/compressor.h"

#include "engine/codec/libraries.h"
#include "wire/check.h"
#include "wire/compressed_batch.h"

namespace sluice::codec {
namespace {

/// Below this, a call of the codec costs more than the few bytes that it can save.
constexpr std::size_t kPayloadBytesMin = 128;
/// The fastest regular level.
constexpr int kZstdLevel = 1;

}  // namespace

Compressor::~Compressor() {
  if (zstd_ != nullptr) libraries().zstd_free_compressor(zstd_);
}

BatchView Compressor::compress(Codec codec, std::span<std::byte> batch) {
  const BatchView plain = BatchView::trusted(batch);
  const std::span<const std::byte> entries = plain.payload();
  const bool has_entries = plain.kind() == BatchKind::kData && plain.header().flags() == 0;
  if (!has_entries || entries.size() < kPayloadBytesMin) return plain;
  const std::size_t stream_bytes =
      encode(codec, entries, entries.size() - entries.size() / 16 - sizeof(CompressedHead));
  if (stream_bytes == 0) return plain;
  return replace_by_stream(batch, codec, std::span(stream_).first(stream_bytes));
}

std::size_t Compressor::encode(Codec codec, std::span<const std::byte> entries,
                               std::size_t size_bytes_max) {
  const Libraries& library = libraries();
  SLUICE_CHECK(library.problem.empty() && entries.size() < kPlainBatchBytesMax);
  // With room for the worst case, lz4 does not check the end of its output at each step.
  const std::size_t room_bytes = entries.size() + entries.size() / 128 + 64;
  if (stream_.size() < room_bytes) stream_.resize(room_bytes);
  std::size_t size_bytes = 0;
  if (codec == Codec::kLz4) {
    size_bytes = static_cast<std::size_t>(library.lz4_compress(
        reinterpret_cast<const char*>(entries.data()), reinterpret_cast<char*>(stream_.data()),
        static_cast<int>(entries.size()), static_cast<int>(room_bytes)));
  } else {
    if (zstd_ == nullptr) zstd_ = library.zstd_make_compressor();
    SLUICE_CHECK(zstd_ != nullptr);
    size_bytes = library.zstd_compress(zstd_, stream_.data(), room_bytes, entries.data(),
                                       entries.size(), kZstdLevel);
    if (library.zstd_is_error(size_bytes) != 0) return 0;
  }
  return size_bytes <= size_bytes_max ? size_bytes : 0;
}

}  // namespace sluice::codec
