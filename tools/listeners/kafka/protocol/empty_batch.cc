#include "tools/listeners/kafka/protocol/empty_batch.h"

#include <isa-l/crc.h>

#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

std::string empty_batch(std::int64_t base_offset, std::int32_t offsets) {
  constexpr std::uint64_t kNone = ~std::uint64_t{0};
  Encoded covered;  // by the checksum
  Codec body(covered, /*version=*/0, /*flexible=*/false);
  body.integer(0, 2);  // the attributes
  body.integer(static_cast<std::uint64_t>(offsets - 1), 4);
  // The two times, and the producer's id, epoch and sequence.
  for (const std::size_t size_bytes : {8u, 8u, 8u, 2u, 4u}) body.integer(kNone, size_bytes);
  body.integer(0, 4);  // the number of records
  const std::uint32_t checksum =
      ~::crc32_iscsi(reinterpret_cast<unsigned char*>(covered.bytes.data()),
                     static_cast<int>(covered.bytes.size()), ~0u);

  Encoded front;
  Codec head(front, /*version=*/0, /*flexible=*/false);
  head.integer(static_cast<std::uint64_t>(base_offset), 8);
  head.integer(4 + 1 + 4 + covered.bytes.size(), 4);  // the length of the rest
  head.integer(kNone, 4);                             // the leader's epoch
  head.integer(2, 1);                                 // the version
  head.integer(checksum, 4);
  return front.bytes + covered.bytes;
}

}  // namespace sluice::kafka
