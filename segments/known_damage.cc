#include "segments/known_damage.h"

#include <algorithm>
#include <iterator>

#include "segments/names.h"

namespace sluice::segments {
namespace {

/// Adds the chunks behind the run that continue it.
void lengthen_run(SegmentScan& scan) {
  for (; scan.run_count < scan.chunks.size(); ++scan.run_count) {
    const FoundChunk& chunk = scan.chunks[scan.run_count];
    if (!chunk.valid || chunk.offset != scan.end_offset) return;
    if (scan.run_count > 0) {
      const FoundChunk& before = scan.chunks[scan.run_count - 1];
      if (chunk.seq != before.seq.next() || chunk.previous_checksum != before.checksum) return;
    }
    scan.end_offset += chunk.size_bytes;
  }
}

}  // namespace

SegmentScan scan_of(const Summary& summary) {
  return {.name = segment_name(summary.epoch),
          .epoch = summary.epoch,
          .file_bytes = summary.file_bytes,
          .base = summary.base,
          .chunks = {{.first_seq = summary.first_seq,
                      .seq = summary.last_seq,
                      .epoch = summary.epoch,
                      .offset = kBlockBytes,
                      .size_bytes = summary.end_offset - kBlockBytes,
                      .durable_seq = summary.last_seq,
                      .oldest_epoch = summary.oldest_epoch,
                      .checksum = summary.last_checksum,
                      .previous_checksum = summary.previous_checksum,
                      .valid = true}},
          .run_count = 1,
          .end_offset = summary.end_offset,
          .summarized = summary.sealed};
}

void mask_payloads(const Options& options, const SegmentBytes& segment, ChunkSeq durable,
                   SegmentScan& scan) {
  const std::size_t before = scan.run_count;
  for (FoundChunk& chunk : scan.chunks) {
    if (chunk.valid || chunk.seq > durable || !records_are_known(options, segment, chunk)) continue;
    chunk.valid = scan.damaged = true;
  }
  lengthen_run(scan);
  if (scan.run_count > before) scan.dirty_end = claims_chunk(options, segment, scan.end_offset);
}

bool has_all_of(const SegmentScan& scan, const Summary& summary) {
  if (scan.header != Errc::kOk || scan.run_count == 0) return false;
  const ChunkSeq first = scan.chunks.front().seq;
  return first == summary.first_seq && summary.last_seq - first < scan.run_count &&
         scan.chunks[summary.last_seq - first].checksum == summary.last_checksum;
}

SegmentScan splice(const Summary& summary, const SegmentScan& scan) {
  SegmentScan whole = scan_of(summary);
  whole.file_bytes = scan.file_bytes;
  whole.damaged = true;
  if (summary.sealed) return whole;
  std::ranges::copy_if(scan.chunks, std::back_inserter(whole.chunks),
                       [&](const FoundChunk& chunk) { return chunk.offset >= summary.end_offset; });
  lengthen_run(whole);
  // A file that is cut, missing, older or another one does not show what followed the summary.
  const bool reaches_summary = std::ranges::any_of(
      scan.chunks, [&](const FoundChunk& chunk) { return chunk.seq >= summary.last_seq; });
  whole.open_end = scan.header != Errc::kOk || !reaches_summary;
  return whole;
}

ChunkSeq highest_mark(const SegmentScan& scan) {
  ChunkSeq mark;
  for (const FoundChunk& chunk : scan.chunks) mark = std::max(mark, chunk.durable_seq);
  return mark;
}

}  // namespace sluice::segments
