#include "engine/codec/libraries.h"

#include <dlfcn.h>

#include "engine/codec/codec.h"

namespace sluice::codec {
namespace {

class Library {
 public:
  /// The first failure is written to `problem`.
  Library(const char* name, std::string& problem)
      : name_(name), problem_(problem), handle_(::dlopen(name, RTLD_NOW | RTLD_LOCAL)) {}

  template <class Function>
  void find(const char* symbol, Function*& function) {
    if (handle_ != nullptr) function = reinterpret_cast<Function*>(::dlsym(handle_, symbol));
    if (function != nullptr || !problem_.empty()) return;
    problem_ = std::string("cannot load ") + symbol + " from " + name_ +
               ": install the packages liblz4-1 and libzstd1";
  }

 private:
  const char* name_;
  std::string& problem_;
  void* handle_;
};

Libraries load() {
  Libraries all;
  Library lz4("liblz4.so.1", all.problem);
  lz4.find("LZ4_compress_default", all.lz4_compress);
  lz4.find("LZ4_decompress_safe", all.lz4_decompress);
  Library zstd("libzstd.so.1", all.problem);
  zstd.find("ZSTD_createCCtx", all.zstd_make_compressor);
  zstd.find("ZSTD_freeCCtx", all.zstd_free_compressor);
  zstd.find("ZSTD_compressCCtx", all.zstd_compress);
  zstd.find("ZSTD_createDCtx", all.zstd_make_decompressor);
  zstd.find("ZSTD_freeDCtx", all.zstd_free_decompressor);
  zstd.find("ZSTD_decompressDCtx", all.zstd_decompress);
  zstd.find("ZSTD_findFrameCompressedSize", all.zstd_frame_bytes);
  zstd.find("ZSTD_isError", all.zstd_is_error);
  return all;
}

}  // namespace

const Libraries& libraries() {
  // Never destroyed: threads of a client or a node can still run while the process exits.
  static const Libraries* const all = new Libraries(load());
  return *all;
}

std::string_view problem() { return libraries().problem; }

std::string_view problem_with(Codec compression) {
  if (compression > Codec::kZstd) return "choose none, lz4 or zstd";
  return compression == Codec::kNone ? std::string_view() : problem();
}

}  // namespace sluice::codec
