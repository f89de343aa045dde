#include "segments/shorten.h"

#include <algorithm>

namespace sluice::segments {

void shorten(const Options& options, Verdict& verdict) {
  StreamEnd& end = verdict.end;
  Epoch from;
  std::uint64_t live_bytes = 0;
  for (auto at = end.segments.rbegin(); at != end.segments.rend(); ++at) {
    live_bytes += at->live_bytes;
    if (at->epoch < end.oldest_epoch || live_bytes > options.segment_bytes / 4) break;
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
