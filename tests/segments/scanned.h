// One segment of a disk in memory, as a start has read it.
#pragma once

#include "segments/chunk_check.h"
#include "segments/names.h"
#include "segments/summary_builder.h"
#include "tests/segments/directory.h"

namespace sluice::segments::test {

struct Scanned {
  Scanned(const MemoryDisk& disk, Epoch epoch)
      : file(disk.read(segment_name(epoch))),
        bytes{epoch, file.span()},
        scan(scan_segment(small_options(), segment_name(epoch), file.span(),
                          [](const FoundChunk&, const Record&) {})) {}

  [[nodiscard]] std::span<const std::byte> chunk_bytes(std::size_t i) const {
    return bytes.at(scan.chunks[i].offset, scan.chunks[i].size_bytes);
  }
  /// Of the first `count` chunks.
  [[nodiscard]] SummaryBuilder::Built summary(std::size_t count, bool sealed) const {
    SummaryBuilder builder(scan.epoch, scan.base, scan.file_bytes);
    for (std::size_t i = 0; i < count; ++i) builder.add(chunk_bytes(i));
    return builder.build(small_options(), sealed);
  }
  /// Adds the records of the valid chunks from this position on.
  void replay_from(std::size_t position, Replay& replay) const {
    for (const FoundChunk& chunk : std::span(scan.chunks).subspan(position)) {
      for (std::uint32_t i = 0; chunk.valid && i < chunk.record_count; ++i) {
        replay.add(record_at(bytes, chunk, i));
      }
    }
  }

  AlignedFile file;
  SegmentBytes bytes;
  SegmentScan scan;
};

}  // namespace sluice::segments::test
