// AppendRequests: compressed batches (wire/README.md, "Compressed batches").
#include "engine/serving/append.h"
#include "wire/compressed_batch.h"

namespace sluice::serving {

/// Each reader would stop at a batch that does not decompress. So the leader decompresses it once,
/// and from then on the checksums protect it like any other.
Errc AppendRequests::problem_of_compressed(BatchView batch) {
  const std::uint32_t bytes_max =
      std::min(options_.batch_bytes_max, groups_.batch_limit().own_bytes());
  if (plain_size_bytes(batch) > bytes_max) return Errc::kTooLarge;
  decompressor_.clear();
  const Result<BatchView> plain = decompressor_.plain(batch);
  if (plain) return Errc::kOk;
  return plain.error() == Errc::kIo ? Errc::kVersionInactive : Errc::kInvalidRequest;
}

}  // namespace sluice::serving
