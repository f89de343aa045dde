// liblz4 and libzstd, loaded at run time. A program that links libsluice.a need not name them, so
// the link lines for Sluice 0.2 keep working.
#pragma once

#include <lz4.h>
#include <zstd.h>

#include <string>

namespace sluice::codec {

struct Libraries {
  /// Why they cannot be used, for people. Empty: all functions are there.
  std::string problem;

  decltype(&LZ4_compress_default) lz4_compress = nullptr;
  decltype(&LZ4_decompress_safe) lz4_decompress = nullptr;
  decltype(&ZSTD_createCCtx) zstd_make_compressor = nullptr;
  decltype(&ZSTD_freeCCtx) zstd_free_compressor = nullptr;
  decltype(&ZSTD_compressCCtx) zstd_compress = nullptr;
  decltype(&ZSTD_createDCtx) zstd_make_decompressor = nullptr;
  decltype(&ZSTD_freeDCtx) zstd_free_decompressor = nullptr;
  decltype(&ZSTD_decompressDCtx) zstd_decompress = nullptr;
  decltype(&ZSTD_findFrameCompressedSize) zstd_frame_bytes = nullptr;
  decltype(&ZSTD_isError) zstd_is_error = nullptr;
};

/// The first call loads them. They stay until the process ends.
[[nodiscard]] const Libraries& libraries();

}  // namespace sluice::codec
