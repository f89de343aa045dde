// The payload of a compressed batch (README.md, "Compressed batches"). engine/codec makes and reads
// the stream in it.
//
//   CompressedHead | the stream of the codec | zeros, if the batch would shrink too much
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "wire/batch.h"

namespace sluice {

struct CompressedHead {
  std::uint64_t entries_checksum;  // payload_checksum of the plain batch
  std::uint32_t entries_bytes;     // its payload_bytes
  std::uint32_t stream_bytes;
};
static_assert(sizeof(CompressedHead) == 16);

/// No node takes a larger batch, so none is larger after decompression.
inline constexpr std::size_t kPlainBatchBytesMax = 16u << 20;
/// A batch grows at most by this factor. So each limit on bytes that are received or read also
/// limits the memory and the time for their decompression.
inline constexpr std::size_t kExpansionMax = 32;

/// The size of any batch after decompression.
[[nodiscard]] std::size_t plain_size_bytes(BatchView batch);
/// The checksum of its payload after decompression.
[[nodiscard]] std::uint64_t plain_checksum(BatchView batch);

/// For BatchView::parse(): the head agrees with the header and with the limits.
[[nodiscard]] bool compressed_payload_makes_sense(BatchView batch);
/// Precondition: `batch` is compressed.
[[nodiscard]] std::span<const std::byte> compressed_stream(BatchView batch);

/// Turns a valid batch of plain entries into a compressed one, in place.
///
/// stream  its payload, as `codec` has compressed it; with a head it is smaller than the payload
BatchView replace_by_stream(std::span<std::byte> batch, Codec codec,
                            std::span<const std::byte> stream);

/// Completes and verifies the plain form of a compressed batch. It has the same header, except for
/// flags, sizes and checksums.
///
/// plain   plain_size_bytes(), aligned to 8, with the output of the codec from kBatchHeaderBytes on
/// written the size of this output
/// Errors  kBadSize, kBadChecksum, kBadContent: the stream does not have the entries of the head.
[[nodiscard]] Result<BatchView> finish_plain(BatchView compressed, std::span<std::byte> plain,
                                             std::size_t written_bytes);

}  // namespace sluice
