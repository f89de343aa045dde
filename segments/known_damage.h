// Completes the scan of a segment by what is known of its chunks, so that damage in them does not
// end the stream. The records of such chunks are replayed as if they were intact. Whoever reads a
// damaged batch later notices it, and other nodes have its bytes.
#pragma once

#include <cstdint>

#include "segments/chunk_check.h"
#include "segments/recovery.h"
#include "segments/summary.h"

namespace sluice::segments {

/// The scan of a file that is not read. One chunk stands for all that the summary has.
[[nodiscard]] SegmentScan scan_of(const Summary& summary);

/// Makes the run longer by chunks up to `durable` whose records are known (records_are_known()).
/// Above a durable mark, such a chunk is a torn write.
void mask_payloads(const Options& options, const SegmentBytes& segment, ChunkSeq durable,
                   SegmentScan& scan);

/// True if the file has its header, and its run has the last chunk of the summary.
[[nodiscard]] bool has_all_of(const SegmentScan& scan, const Summary& summary);

/// The summary stands for the chunks that it has, and those of `scan` go on behind them.
[[nodiscard]] SegmentScan splice(const Summary& summary, const SegmentScan& scan);

/// The highest durable mark in the segment.
[[nodiscard]] ChunkSeq highest_mark(const SegmentScan& scan);

}  // namespace sluice::segments
