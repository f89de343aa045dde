// Puts the folders of streams into extra data directories (directory_survey.h). All functions
// block. Those that change something need the locks of all directories, and return 0 or errno.
//
// A move of shard-N takes these steps, each of them durable before the next:
//
//   1. Make the link shard-N.moving-in, and copy the files to its target.
//   2. Rename shard-N to shard-N.moved-out.
//   3. Rename shard-N.moving-in to shard-N. From here on, the copy counts.
//   4. Remove shard-N.moved-out with its files.
//
// After a crash, settle_moves() undoes a move that lacks step 3, and finishes any other.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "engine/io/io.h"
#include "engine/storage/identity.h"

namespace sluice::storage {

/// Returns the number of the data directory that holds the stream. Returns nothing if the operator
/// has linked or mounted its folder.
[[nodiscard]] std::optional<std::uint32_t> directory_number_of(const std::string& data_dir,
                                                               ShardId stream);

/// Returns the size of the stream's files, in bytes.
[[nodiscard]] std::uint64_t stream_bytes(const std::string& data_dir, ShardId stream);

/// Makes the empty folder of a new stream in the extra directory `number`.
[[nodiscard]] int make_linked_stream(io::Io& io, const std::string& data_dir, ShardId stream,
                                     std::uint32_t number);

/// Does steps 1 to 3, to the extra directory `number`. Call settle_moves() next, also after an
/// error. Returns ECANCELED if `stopped`, which may be empty, returns true.
[[nodiscard]] int move_stream(io::Io& io, const std::string& data_dir, ShardId stream,
                              std::uint32_t number, const std::function<bool()>& stopped);
[[nodiscard]] int settle_moves(const std::string& data_dir);

/// Removes the links and empty folders that remove_other_streams() leaves.
void remove_unused_links(const std::string& data_dir, const DirectoryIdentity& identity);

}  // namespace sluice::storage
