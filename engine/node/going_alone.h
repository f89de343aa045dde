// The first step of `sluice recover` and `sluice salvage`: each stream takes back what a cut has
// set aside (engine/group/take_back.h), and notices name the entries that are lost.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "engine/io/io.h"
#include "engine/node/filesystems.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

/// Names the other voters that the catalogue or a group has, for people. Empty: this node is the
/// only voter. Blocks, and changes no file. `options.members` is not used.
/// Errors  one line for people.
[[nodiscard]] std::expected<std::string, std::string> other_voters(
    io::Io& io, ShardOptions options, const catalogue::Catalogue& members);

/// Returns why this node must not go on alone because of placed groups, or nothing. Blocks.
[[nodiscard]] std::string placement_problem(io::Io& io, ShardOptions options,
                                            const catalogue::Catalogue& members);

/// Blocks. It changes no log unless the copies of all streams fit: into `free_bytes`, or into their
/// own filesystems if `disks` is given.
/// Returns what is wrong, in one line for people, or nothing.
[[nodiscard]] std::string take_back_streams(io::Io& io, ShardOptions options, bool is_only_voter,
                                            std::optional<std::uint64_t> free_bytes,
                                            const Filesystems* disks = nullptr);

}  // namespace sluice::shard
