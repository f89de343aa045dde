#include "tools/backup/packing.h"

#include <memory>

#include "engine/codec/libraries.h"
#include "tools/cli/errors.h"

namespace sluice::tools::backup {
namespace {

constexpr int kPackingLevel = 3;  // the default of zstd

const codec::Libraries& zstd_library() {
  const codec::Libraries& library = codec::libraries();
  if (!library.problem.empty()) throw Failure(library.problem);
  return library;
}

}  // namespace

std::optional<Bytes> pack_record(std::span<const std::byte> encoded) {
  if (encoded.size() <= 2 * kRecordHeaderBytes) return std::nullopt;
  const codec::Libraries& zstd = zstd_library();
  const std::unique_ptr<ZSTD_CCtx, decltype(zstd.zstd_free_compressor)> context(
      zstd.zstd_make_compressor(), zstd.zstd_free_compressor);
  if (context == nullptr) throw Failure("zstd has no memory");
  Bytes frame(encoded.size() - kRecordHeaderBytes - 1);
  const std::size_t size_bytes = zstd.zstd_compress(context.get(), frame.data(), frame.size(),
                                                    encoded.data(), encoded.size(), kPackingLevel);
  if (zstd.zstd_is_error(size_bytes) != 0) return std::nullopt;  // the frame does not fit
  return encode_record({.kind = Record::Kind::kPacked,
                        .size_bytes = encoded.size(),
                        .bytes = std::span(frame).first(size_bytes)});
}

Result<Record> unpack_record(const Record& packed, Bytes& buffer) {
  const codec::Libraries& zstd = zstd_library();
  const std::unique_ptr<ZSTD_DCtx, decltype(zstd.zstd_free_decompressor)> context(
      zstd.zstd_make_decompressor(), zstd.zstd_free_decompressor);
  if (context == nullptr) throw Failure("zstd has no memory");
  buffer.resize(packed.size_bytes);
  if (zstd.zstd_decompress(context.get(), buffer.data(), buffer.size(), packed.bytes.data(),
                           packed.bytes.size()) != buffer.size())
    return fail(Errc::kBadContent);
  Result<Record> record = decode_record(buffer);
  if (record && record->kind == Record::Kind::kPacked) return fail(Errc::kBadContent);
  return record;
}

}  // namespace sluice::tools::backup
