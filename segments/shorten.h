// A start goes on in a new segment, so each one would leave the segments of the one before for
// good: mostly empty files, each with a few live records. Instead, a start writes the live records
// of the newest segments again, if they are few, and the manifest puts the new segment in their
// place.
#pragma once

#include <cstdint>

#include "segments/recovery.h"

namespace sluice::segments {

/// Ends the stream before its newest segments, as many as have a quarter of a segment of live
/// records together: StreamEnd::rewrite_from. After Replay::finish(), which counted them. The limit
/// is rewritten_bytes_max() if the reserve is short, and has no more than two segments.
///
/// So what a start leaves is at least a quarter full, or is gone after the next one. The records
/// are copied before the manifest names their new place; a crash until then leaves the old one.
void shorten(const Options& options, Verdict& verdict);

/// The live bytes that surely fit into the one segment of a start, with room for votes and trims.
[[nodiscard]] std::uint64_t rewritten_bytes_max(const Options& options);

}  // namespace sluice::segments
