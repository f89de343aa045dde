// Finds out what a start would do with the files of a shard, without changing them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "segments/recovery.h"
#include "tools/node/inspect_report.h"

namespace sluice::tools {

struct ShardFiles {
  const std::string& directory;
  const std::vector<std::string>& names;  // in it
  const segments::Options& options;
  const std::optional<segments::Manifest>& manifest;
  const std::vector<segments::SegmentScan>& scans;  // of all bytes of all segments, by epoch
  bool can_rejoin = false;                          // the cluster can give it a lost end again
};

/// Sets facts.start, facts.damaged_entries and facts.damaged_summaries. Adds damage that only a
/// summary shows to facts.damage.
void foresee_start(io::Io& io, const ShardFiles& files, ShardFacts& facts);

}  // namespace sluice::tools
