// The record that binds the data directories of a node together. Each of them has two copies,
// DIR/directory.a and DIR/directory.b. A node with one directory has none.
//
// The file consists of little-endian 64-bit words:
//
//   0     "SLUX", version 1         3     node id                 5...  the marks
//   1, 2  id of the first directory 4     number of this one      last  XXH3-64 of the others
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "wire/ids.h"

namespace sluice::storage {

struct DirectoryRecord {
  DirectoryId first;  // DirectoryIdentity::directory
  NodeId node;
  std::uint32_t number = 0;  // 0: the first directory
  /// A mark rises while the node runs, to expose an old copy. An extra directory has its own
  /// mark. The first directory has one for each extra directory, which is equal or lower by one.
  std::vector<std::uint64_t> marks;

  bool operator==(const DirectoryRecord&) const = default;
};

[[nodiscard]] std::vector<std::byte> encode_directory_record(const DirectoryRecord& record);
[[nodiscard]] std::optional<DirectoryRecord> decode_directory_record(
    std::span<const std::byte> bytes);

/// Returns nothing if both copies are missing. Blocks.
/// Errors  one line for people: no copy is intact.
[[nodiscard]] std::expected<std::optional<DirectoryRecord>, std::string> read_directory_record(
    const std::string& directory);

/// Replaces both copies, durably. Blocks. Returns 0 or errno.
[[nodiscard]] int write_directory_record(const std::string& directory,
                                         const DirectoryRecord& record);

}  // namespace sluice::storage
