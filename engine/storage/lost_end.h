// A stream that has lost its end to damage of unknown content (segments/salvage.h).
//
//   DIR/shard-N.lost        exists while the node must not vote; it has the reason, for people
//   DIR/shard-N/NAME.cut    files and the manifest as they were found, kept until the node has all
//                           entries again
//
// The mark is durable before anything else changes. So after a crash between any two steps the next
// start abstains too, whatever it makes of the files.
#pragma once

#include <string>
#include <vector>

#include "engine/io/io.h"
#include "segments/salvage.h"

namespace sluice::storage {

[[nodiscard]] std::string lost_mark_path(const std::string& shard_directory);
/// True also if that cannot be told.
[[nodiscard]] bool has_lost_mark(io::Io& io, const std::string& shard_directory);
/// Those of `names` that cut_stream() has left.
[[nodiscard]] std::vector<std::string> cut_files_in(const std::vector<std::string>& names);

// These block. They return 0 or -errno.
[[nodiscard]] std::int32_t write_lost_mark(io::Io& io, const std::string& shard_directory,
                                           const std::string& reason);
/// Precondition: the mark is written.
[[nodiscard]] std::int32_t cut_stream(io::Io& io, const std::string& shard_directory,
                                      const segments::Options& options,
                                      const segments::Manifest& found,
                                      const segments::Salvage& salvage);

}  // namespace sluice::storage
