// Questions about the segments of a stream that matter on a full disk.
#pragma once

#include "segments/segment_log.h"
#include "segments/segment_table.h"

namespace sluice::segments {

/// True if an older segment still has batches that this one cut. They would come back without it,
/// so it keeps its file even if nothing in it is alive.
[[nodiscard]] bool is_needed_for_cut(const SegmentTable& table, const SegmentInfo& segment);

/// True if the segment before the active one is sparse, and is yet to be freed with the room of the
/// active one (SegmentLog::leave_sparse_active()). Precondition: log.has_active().
[[nodiscard]] bool frees_previous_segment(const SegmentLog& log);

}  // namespace sluice::segments
