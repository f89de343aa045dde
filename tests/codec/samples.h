// Compressed batches that are wrong in one way, for the tests of everybody who meets one.
#pragma once

#include <cstddef>
#include <span>

#include "wire/checksum.h"
#include "wire/compressed_batch.h"

namespace sluice::test {

/// Makes both checksums of a batch right again, as somebody would who means what it contains.
inline void hash_again(std::span<std::byte> batch) {
  auto& header = *reinterpret_cast<wire::BatchHeader*>(batch.data());
  header.mutate_payload_checksum(
      checksum(batch.subspan(kBatchHeaderBytes, header.payload_bytes())));
  header.mutate_header_checksum(header_checksum(batch.first(kBatchHeaderBytes), 8));
}

/// The compressed batch stays valid for BatchView::parse(), and does not decompress.
inline void spoil_stream(std::span<std::byte> batch) {
  batch[kBatchHeaderBytes + sizeof(CompressedHead) + 1] ^= std::byte{1};
  hash_again(batch);
}

}  // namespace sluice::test
