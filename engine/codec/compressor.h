// Compresses finished batches where they lie.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "wire/batch.h"

struct ZSTD_CCtx_s;

namespace sluice::codec {

/// One thread at a time. It allocates only for a batch that is larger than all before.
class Compressor {
 public:
  Compressor() = default;
  ~Compressor();
  Compressor(const Compressor&) = delete;
  Compressor& operator=(const Compressor&) = delete;

  /// Replaces a valid batch by its compressed form, and returns it. A batch stays as it is if it is
  /// atomic, has no data, or would shrink by less than a sixteenth.
  ///
  /// Precondition: `codec` is not kNone, and problem_with() is empty for it (codec.h).
  BatchView compress(Codec codec, std::span<std::byte> batch);

 private:
  /// Returns the size of the stream in stream_. 0: it would be above `size_bytes_max`.
  std::size_t encode(Codec codec, std::span<const std::byte> entries, std::size_t size_bytes_max);

  std::vector<std::byte> stream_;
  ZSTD_CCtx_s* zstd_ = nullptr;
};

}  // namespace sluice::codec
