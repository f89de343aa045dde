#include "segments/salvage.h"

#include <algorithm>

namespace sluice::segments {
namespace {

/// Each try judges the whole stream.
constexpr int kSalvageTriesMax = 8;

/// It names the segments up to `last`, and keeps the epochs behind them from being used again.
Manifest ending_at(Manifest manifest, Epoch last, ChunkSeq seq, Epoch newest) {
  ++manifest.counter;
  manifest.kept = last;
  manifest.last = std::max(manifest.last, newest);
  manifest.first = manifest.last.next();
  manifest.durable_seq = seq;
  return manifest;
}

}  // namespace

Salvage plan_salvage(const Options& options, const std::vector<SegmentScan>& scans,
                     const Manifest& manifest) {
  std::vector<SegmentScan> kept;
  Epoch newest;
  for (const SegmentScan& scan : scans) {
    newest = std::max(newest, scan.epoch);
    if (scan.header == Errc::kOk && manifest.counts(scan.epoch)) kept.push_back(scan);
  }
  std::ranges::sort(kept, {}, &SegmentScan::epoch);
  Salvage salvage{{}, Epoch{}, {}, ending_at(manifest, Epoch{}, ChunkSeq{}, newest)};
  for (int tries = 0; tries < kSalvageTriesMax; ++tries) {
    const Epoch last = last_linked_segment(options, kept, manifest);
    std::erase_if(kept, [&](const SegmentScan& scan) { return scan.epoch > last; });
    if (kept.empty()) break;
    SegmentScan& end = kept.back();
    std::vector<std::uint64_t> offsets;
    for (std::size_t i = end.run_count; i < end.chunks.size(); ++i) {
      offsets.push_back(end.chunks[i].offset);
    }
    end.chunks.resize(end.run_count);
    const Manifest shorter = ending_at(manifest, last, end.chunks.back().seq, newest);
    if (judge(options, kept, {}, shorter)) {
      salvage = {{}, last, std::move(offsets), shorter};
      break;
    }
    kept.pop_back();
  }
  for (const SegmentScan& scan : scans) {
    const bool stays = scan.epoch <= salvage.last &&
                       std::ranges::binary_search(kept, scan.epoch, {}, &SegmentScan::epoch);
    if (!stays) salvage.dropped.push_back(scan.epoch);
  }
  return salvage;
}

}  // namespace sluice::segments
