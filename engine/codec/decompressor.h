// Turns compressed batches into plain ones, in memory of its own.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "wire/batch.h"

struct ZSTD_DCtx_s;

namespace sluice::codec {

/// One thread at a time. It has no memory until its first compressed batch, and reuses it after
/// clear().
class Decompressor {
 public:
  Decompressor() = default;
  ~Decompressor();
  Decompressor(const Decompressor&) = delete;
  Decompressor& operator=(const Decompressor&) = delete;

  /// Returns the verified plain form of a valid batch, until clear(). A batch that is not
  /// compressed is its own plain form.
  ///
  /// Errors  kBadContent: the stream does not have the entries that the batch names.
  ///         kIo: a library is missing (codec.h).
  [[nodiscard]] Result<BatchView> plain(BatchView batch) {
    return batch.is_compressed() ? decompress(batch) : batch;
  }

  /// Ends the lifetime of the batches so far.
  void clear() {
    if (size_bytes_ != 0) recycle();
  }

  /// The size of the batches that were decompressed since clear().
  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }

  /// These batches stay valid as long as the result exists. It may end on any thread.
  using Memory = std::vector<std::shared_ptr<std::byte[]>>;
  [[nodiscard]] Memory share();

 private:
  [[nodiscard]] Result<BatchView> decompress(BatchView batch);
  [[nodiscard]] Result<std::size_t> decode(Codec codec, std::span<const std::byte> stream,
                                           std::span<std::byte> out);
  [[nodiscard]] std::span<std::byte> allocate(std::size_t size_bytes);
  void recycle();

  Memory blocks_;
  std::span<std::byte> last_block_;
  std::size_t used_bytes_ = 0;  // of the last block
  std::size_t size_bytes_ = 0;
  bool shared_ = false;  // others hold the blocks, so they are not reused
  ZSTD_DCtx_s* zstd_ = nullptr;
};

/// Says for people why Decompressor::plain() has failed for a sealed batch.
[[nodiscard]] std::string explain(BatchView batch, Errc code);

}  // namespace sluice::codec
