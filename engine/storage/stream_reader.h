// Finds the stream in the files of a shard. It reads digests and summaries, and of the segments
// only the newest one and those without a final summary. Blocks; for start-up and tools.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "engine/storage/index_files.h"
#include "segments/recovery.h"
#include "segments/replay.h"

namespace sluice::storage {

inline constexpr const char* kStoppedInStart = "stopped while it started";

struct StreamFiles {
  const std::string& directory;
  const std::vector<std::string>& names;  // in it
  const segments::Options& options;
  const std::optional<segments::Manifest>& manifest;
  bool direct = false;
  /// Old segments without a summary get one, so their batches need not stay in memory.
  bool writes_summaries = false;
  /// These summaries have a damaged run. They count only if their segment is damaged too.
  std::set<Epoch> distrusted = {};
  /// Asked often. True: the result is kStoppedInStart. May be empty.
  std::function<bool()> stopped = {};
  /// These digests may stand for their summaries, by their last segment.
  std::set<Epoch> digests = {};
  /// These summaries do not count at all.
  std::set<Epoch> ignored = {};
};

struct FoundStream {
  std::expected<segments::Verdict, std::vector<segments::Damage>> verdict;
  std::vector<segments::SegmentScan> scans;         // only with damage
  std::uint64_t bytes_read = 0;                     // of segments
  std::vector<segments::DigestTable> digests = {};  // that were used, by epoch
  /// Those of them that have chunks which are not in the stream. Then `replay` is of no use.
  std::set<Epoch> outdated_digests = {};
  /// A segment that is damaged or missing, and was never written. 0: there is none.
  Epoch blank = {};
};

/// Gives the records and the summaries to `replay`.
/// Errors  for people, one line: what could not be read.
[[nodiscard]] std::expected<FoundStream, std::string> read_stream(io::Io& io,
                                                                  const StreamFiles& files,
                                                                  IndexFiles& index,
                                                                  segments::Replay& replay);

}  // namespace sluice::storage
