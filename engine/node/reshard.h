// Gives a data directory another number of shards, at a start.
//
//   1. All that is alive is copied into new streams, with higher numbers than all that were found.
//   2. Both copies of the identity get the new numbers. This is the only step that changes
//   anything.
//   3. The old streams are removed (storage/other_streams.h).
//
// So after a crash all groups are in the old streams or all are in the new ones. The price is time
// and space for one copy of the logs.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "engine/io/io.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/identity_version_3.h"

namespace sluice::shard {

/// Blocks. Returns the new identity.
///   options     `identity` is that of the directory; `config.shards` is the wanted number
///   first_stream  storage::next_stream(), before anything was removed
///   free_bytes  of the disk, if that is known
/// Errors  one line for people. Nothing is lost then.
[[nodiscard]] std::expected<storage::NodeRecord, std::string> reshard(
    io::Io& io, const ShardOptions& options, std::uint32_t first_stream,
    std::optional<std::uint64_t> free_bytes);

}  // namespace sluice::shard
