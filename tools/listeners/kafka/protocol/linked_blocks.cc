#include "tools/listeners/kafka/protocol/linked_blocks.h"

#include <lz4frame.h>
#include <lz4hc.h>

#include <memory>
#include <string_view>

#include "tools/listeners/kafka/protocol/plain_stream.h"
#include "wire/check.h"

namespace sluice::kafka {
namespace {

/// Large blocks compress almost as well as linked ones. But each consumer allocates a whole block.
LZ4F_blockSizeID_t lz4_block_size_for(std::size_t plain_bytes) {
  if (plain_bytes <= 64u << 10) return LZ4F_max64KB;
  if (plain_bytes <= 256u << 10) return LZ4F_max256KB;
  return plain_bytes <= 1u << 20 ? LZ4F_max1MB : LZ4F_max4MB;
}

std::optional<std::string> independent_frame(PlainStream stream, std::size_t plain_bytes,
                                             int level) {
  constexpr std::size_t kFrameBytesMax = 16u << 20, kPieceBytes = 256u << 10;
  LZ4F_cctx* made = nullptr;
  SLUICE_CHECK(::LZ4F_isError(::LZ4F_createCompressionContext(&made, LZ4F_VERSION)) == 0);
  const std::unique_ptr<LZ4F_cctx, decltype(&::LZ4F_freeCompressionContext)> context(
      made, &::LZ4F_freeCompressionContext);
  LZ4F_preferences_t preferences{};
  preferences.frameInfo.blockMode = LZ4F_blockIndependent;
  preferences.frameInfo.blockSizeID = lz4_block_size_for(plain_bytes);
  preferences.compressionLevel = level;

  const std::size_t room = ::LZ4F_compressBound(kPieceBytes, &preferences);
  const auto buffer = std::make_unique_for_overwrite<char[]>(room);
  std::string frame;
  const auto take = [&](std::size_t result) {
    SLUICE_CHECK(::LZ4F_isError(result) == 0);
    frame.append(buffer.get(), result);
  };
  take(::LZ4F_compressBegin(made, buffer.get(), room, &preferences));
  for (std::string_view piece; !(piece = stream.peek(1).substr(0, kPieceBytes)).empty();
       stream.skip(piece.size())) {
    take(::LZ4F_compressUpdate(made, buffer.get(), room, piece.data(), piece.size(), nullptr));
    if (frame.size() > kFrameBytesMax) return std::nullopt;
  }
  if (stream.outcome() != Decompressor::Outcome::kLinkedBlocks) return std::nullopt;
  take(::LZ4F_compressEnd(made, buffer.get(), room, nullptr));
  return frame;
}

}  // namespace

std::optional<std::string> with_independent_blocks(const RecordBatch& batch,
                                                   Decompressor& decompressor,
                                                   std::size_t plain_bytes,
                                                   const std::function<bool()>& goes_on) {
  const auto frame_at = [&](int level) {
    return independent_frame(PlainStream(batch, decompressor, plain_bytes, goes_on), plain_bytes,
                             level);
  };
  std::optional<std::string> frame = frame_at(0);
  // The producer has used a high level. If the batch grew, it could exceed the cluster's limit.
  const std::size_t sent_bytes = batch.body().size();
  if ((!frame || frame->size() > sent_bytes + sent_bytes / 64) &&
      plain_bytes <= Decompressor::kPlainBytesMax) {
    frame = frame_at(LZ4HC_CLEVEL_DEFAULT);
  }
  if (!frame) return std::nullopt;
  return make_batch(batch, *frame);
}

}  // namespace sluice::kafka
