#include "engine/codec/decompressor.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>

#include "engine/codec/libraries.h"
#include "wire/check.h"
#include "wire/compressed_batch.h"

namespace sluice::codec {
namespace {

/// A larger block is freed when its batches end.
constexpr std::size_t kBlockBytesKeptMax = 4u << 20;

/// libzstd also reads several frames in a row, and formats from before its version 1.
bool is_one_zstd_frame(const Libraries& library, std::span<const std::byte> stream) {
  std::uint32_t magic = 0;
  if (stream.size() >= sizeof magic) std::memcpy(&magic, stream.data(), sizeof magic);
  return magic == ZSTD_MAGICNUMBER &&
         library.zstd_frame_bytes(stream.data(), stream.size()) == stream.size();
}

}  // namespace

Decompressor::~Decompressor() {
  if (zstd_ != nullptr) libraries().zstd_free_decompressor(zstd_);
}

Result<BatchView> Decompressor::decompress(BatchView batch) {
  const std::span<std::byte> bytes = allocate(plain_size_bytes(batch));
  const Result<std::size_t> written =
      decode(batch.compression(), compressed_stream(batch), bytes.subspan(kBatchHeaderBytes));
  if (!written) return fail(written.error());
  const Result<BatchView> finished = finish_plain(batch, bytes, *written);
  return finished ? finished : fail(Errc::kBadContent);
}

Result<std::size_t> Decompressor::decode(Codec codec, std::span<const std::byte> stream,
                                         std::span<std::byte> out) {
  const Libraries& library = libraries();
  if (!library.problem.empty()) return fail(Errc::kIo);
  if (stream.size() > kPlainBatchBytesMax) return fail(Errc::kBadContent);
  if (codec == Codec::kLz4) {
    const int size_bytes = library.lz4_decompress(
        reinterpret_cast<const char*>(stream.data()), reinterpret_cast<char*>(out.data()),
        static_cast<int>(stream.size()), static_cast<int>(out.size()));
    if (size_bytes < 0) return fail(Errc::kBadContent);
    return static_cast<std::size_t>(size_bytes);
  }
  if (!is_one_zstd_frame(library, stream)) return fail(Errc::kBadContent);
  if (zstd_ == nullptr) zstd_ = library.zstd_make_decompressor();
  SLUICE_CHECK(zstd_ != nullptr);
  const std::size_t size_bytes =
      library.zstd_decompress(zstd_, out.data(), out.size(), stream.data(), stream.size());
  if (library.zstd_is_error(size_bytes) != 0) return fail(Errc::kBadContent);
  return size_bytes;
}

/// Each block is at least as large as all batches so far, so soon one block has room for a round.
std::span<std::byte> Decompressor::allocate(std::size_t size_bytes) {
  size_bytes_ += size_bytes;
  if (last_block_.size() - used_bytes_ < size_bytes) {
    const std::size_t block_bytes = std::max(size_bytes, std::min(size_bytes_, kBlockBytesKeptMax));
    blocks_.emplace_back(new std::byte[block_bytes]);
    last_block_ = {blocks_.back().get(), block_bytes};
    used_bytes_ = 0;
  }
  return last_block_.subspan(std::exchange(used_bytes_, used_bytes_ + size_bytes), size_bytes);
}

void Decompressor::recycle() {
  const bool keeps_last =
      !std::exchange(shared_, false) && last_block_.size() <= kBlockBytesKeptMax;
  blocks_.erase(blocks_.begin(), blocks_.end() - (keeps_last ? 1 : 0));
  if (!keeps_last) last_block_ = {};
  used_bytes_ = size_bytes_ = 0;
}

Decompressor::Memory Decompressor::share() {
  if (size_bytes_ == 0) return {};
  shared_ = true;
  return blocks_;
}

std::string explain(BatchView batch, Errc code) {
  return "cannot decompress the entries " + std::to_string(batch.first_index().value()) + " to " +
         std::to_string(batch.last_index().value()) + " of group " +
         std::to_string(batch.group().value()) + ": " +
         (code == Errc::kIo ? libraries().problem : "the batch is not valid");
}

}  // namespace sluice::codec
