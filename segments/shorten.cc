#include "segments/shorten.h"

#include <algorithm>

#include "segments/reserve_budget.h"

namespace sluice::segments {

std::uint64_t rewritten_bytes_max(const Options& options) {
  // Two chunks in a row hold more than chunk_bytes_max. Each has a header, and padding.
  constexpr std::uint64_t kPairOverheadBytes = 2 * kBlockBytes + kBlockBytes / 4;
  const std::uint64_t chunk = options.chunk_bytes_max, size = options.segment_bytes;
  const std::uint64_t fitting =
      (size - chunk - 2 * kBlockBytes) * chunk / (chunk + kPairOverheadBytes);
  return std::clamp(fitting / 16 * 15, reserve_budget(size).rewritten_bytes, size / 8 * 7);
}

void shorten(const Options& options, Verdict& verdict) {
  StreamEnd& end = verdict.end;
  const bool is_short =
      end.spares.size() + end.unused.size() < std::min(options.reserve_segments, 3u);
  const std::uint64_t limit = is_short ? rewritten_bytes_max(options)
                                       : reserve_budget(options.segment_bytes).rewritten_bytes;
  Epoch from;
  std::uint64_t live_bytes = 0;
  for (auto at = end.segments.rbegin(); at != end.segments.rend(); ++at) {
    live_bytes += at->live_bytes;
    if (at->epoch < end.oldest_epoch || live_bytes > limit) break;
    if (at->epoch <= end.held_to) break;
    // A start has verified only the segments that it has read.
    if ((at->summarized || at->damaged) && !at->dead()) break;
    from = at->epoch;
  }
  const auto first = std::ranges::find_if(verdict.live, [&](const Verdict::Live& live) {
    return live.epoch >= from && live.first <= live.last;
  });
  if (from == Epoch{} || first == verdict.live.end()) return;
  end.rewrite_from = from;
  end.last_seq = first->first.prev();
  end.last_chunk_checksum = first->previous_checksum;
  end.durable_seq = std::min(end.durable_seq, end.last_seq);
}

}  // namespace sluice::segments
