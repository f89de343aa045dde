// ReadRequests: compressed batches for a client that cannot decompress them.

#include "engine/net/frames.h"
#include "engine/serving/read.h"
#include "wire/compressed_batch.h"

namespace sluice::serving {

/// Returns the batches in their plain form, valid until the next call. They end before the first
/// one that the client cannot have. If that is the first of all, the error says why.
Result<std::span<const ReadRequests::Slice>> ReadRequests::decompress(
    const ReadRequest& request, std::span<const Slice> batches) {
  constexpr std::size_t kEnvelopeBytes = 4096;
  const auto plain_form = [&](BatchView batch) -> Result<BatchView> {
    // A backup or a copy verifies the chain of checksums, which the plain form breaks.
    if (request.with_start) return fail(Errc::kBadVersion);
    // The leader had a higher limit than this node has. The client would not take the frame.
    if (plain_size_bytes(batch) + kEnvelopeBytes > net::frame_bytes_max(batch_bytes_max_)) {
      return fail(Errc::kTooLarge);
    }
    return decompressor_.plain(batch);
  };
  decompressor_.clear();
  plain_slices_.clear();
  for (const Slice& slice : batches) {
    const BatchView batch = BatchView::trusted(slice.bytes);
    if (!batch.is_compressed()) {
      plain_slices_.push_back(slice);
    } else if (const Result<BatchView> plain = plain_form(batch)) {
      plain_slices_.push_back({.bytes = plain->bytes(), .tail_seq = {}, .is_copied = true});
    } else if (plain_slices_.empty()) {
      return fail(plain.error());
    } else {
      break;
    }
  }
  return plain_slices_;
}

}  // namespace sluice::serving
