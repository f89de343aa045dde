// A stream that has lost its end to damage of unknown content (segments/salvage.h).
//
//   DIR/shard-N.lost        exists while the node must not vote; it has the reason, for people
//   DIR/shard-N/NAME.cut    files and the manifest as they were found, kept until the node has all
//                           entries again
//   DIR/shard-N/NAME.kept   such files that an operator has left there until a new cut
//   DIR/shard-N.peers       a copy of the peers' records, which a cut cannot take
//
// The mark is durable before anything else changes. So after a crash between any two steps the next
// start abstains too, whatever it makes of the files.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "segments/salvage.h"

namespace sluice::storage {

struct LostMark {
  std::string reason;
  Epoch held_to = {};  // as segments::StreamEnd has it
  /// `sluice recover` or `salvage` has begun to change the logs, so they fit no other node any
  /// more.
  bool goes_alone = false;
  /// An operator has accepted a loss. So no leader proves that the cut files are not the only copy.
  bool keeps_files = false;
};

[[nodiscard]] std::string peers_path(const std::string& shard_directory);
[[nodiscard]] std::string lost_mark_path(const std::string& shard_directory);
/// True also if that cannot be told.
[[nodiscard]] bool has_lost_mark(io::Io& io, const std::string& shard_directory);
/// Those of `names` that cut_stream() has left.
[[nodiscard]] std::vector<std::string> cut_files_in(const std::vector<std::string>& names);
/// Nothing: this is no segment that was set aside.
[[nodiscard]] std::optional<Epoch> epoch_of_cut_file(const std::string& name);

/// Blocks. What cannot be read stays empty.
[[nodiscard]] LostMark read_lost_mark(io::Io& io, const std::string& shard_directory);

/// Blocks. Copies a segment to NAME.cut, unless that exists. False: there is no copy.
[[nodiscard]] bool keep_segment(io::Io& io, const std::string& shard_directory, Epoch epoch);

// These block. They return 0 or -errno.
[[nodiscard]] std::int32_t write_lost_mark(io::Io& io, const std::string& shard_directory,
                                           const LostMark& mark);
/// Precondition: the mark is written. `scans`: of all segments.
[[nodiscard]] std::int32_t cut_stream(io::Io& io, const std::string& shard_directory,
                                      const segments::Options& options,
                                      const segments::Manifest& found,
                                      std::vector<segments::SegmentScan> scans);

}  // namespace sluice::storage
