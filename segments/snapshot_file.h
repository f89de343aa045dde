// A snapshot of a group's state, as a file in DIR/snapshots. Its name is written, synced and
// renamed last, so a file with this name is whole.
//
//   header, zeros up to 4,096 | content, zeros up to a multiple of 8 | checksum of each piece
//
// With the checksums of its pieces (wire/pieces.h) a node verifies each piece when it reads it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "segments/record.h"
#include "segments/version_3_generated.h"
#include "wire/pieces.h"
#include "wire/result.h"

namespace sluice::segments {

static_assert(sizeof(SnapshotHeader) == 72);
inline constexpr std::uint64_t kSnapshotContentOffset = 4096;

struct Snapshot {
  std::uint64_t origin = 0;  // of the cluster
  GroupId group = {};
  /// The last entry that the state has. Zeros: the state with which the group began. An index alone
  /// would not do: after a power failure another entry may stand there.
  TrimPoint position = {};
  std::uint64_t size_bytes = 0;        // of the content
  std::uint64_t content_checksum = 0;  // sluice::content_checksum()
  bool operator==(const Snapshot&) const = default;
};

/// Where the checksums of the pieces begin; the file ends with them.
[[nodiscard]] constexpr std::uint64_t snapshot_sums_offset(std::uint64_t size_bytes) {
  return kSnapshotContentOffset + (size_bytes + 7) / 8 * 8;
}
[[nodiscard]] constexpr std::uint64_t snapshot_file_bytes(std::uint64_t size_bytes) {
  return snapshot_sums_offset(size_bytes) + 8 * piece_count(size_bytes);
}

/// Fills `block` (kSnapshotContentOffset).
void write_snapshot_header(std::span<std::byte> block, const Snapshot& snapshot);
/// Errors  kTruncated, kBadMagic, kBadVersion, kBadChecksum, kBadContent.
[[nodiscard]] Result<Snapshot> read_snapshot_header(std::span<const std::byte> file);

/// "00000003-00000000000004d2.snapshot": group 3 up to index 1,234.
[[nodiscard]] std::string snapshot_name(GroupId group, Index index);
struct SnapshotName {
  GroupId group;
  Index index;
  bool operator==(const SnapshotName&) const = default;
};
[[nodiscard]] std::optional<SnapshotName> parse_snapshot_name(std::string_view name);

}  // namespace sluice::segments
