// The file `deleted-ends` of a shard: where the data of its last deleted logs ended. A backup asks
// for that. Without the file it assumes a gap, so a damaged one counts as empty.
//
// It has "SLUZ", the number of ends (u32), the XXH3-64 of the file with this field zero, and for
// each end the group (u32) and the index (u64).
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "wire/ids.h"

namespace sluice::storage {

inline constexpr const char* kDeletedEndsName = "deleted-ends";
inline constexpr std::size_t kDeletedEndsMax = 16'384;

struct DeletedEnd {
  GroupId group{};
  Index last{};  // the last entry that a backup should have; 0: none
};

[[nodiscard]] std::vector<std::byte> encode_deleted_ends(std::span<const DeletedEnd> ends);
/// nullopt: it is damaged.
[[nodiscard]] std::optional<std::vector<DeletedEnd>> decode_deleted_ends(
    std::span<const std::byte> bytes);
/// Blocks.
[[nodiscard]] std::vector<DeletedEnd> read_deleted_ends(io::Io& io, const std::string& directory);

}  // namespace sluice::storage
