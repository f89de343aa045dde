#include "segments/snapshot_file.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <limits>

#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::uint32_t kSnapshotMagic = 0x54554C53;  // "SLUT"
constexpr std::uint8_t kSnapshotVersion = 1;
constexpr std::size_t kSnapshotChecksumOffset = 8;
constexpr std::string_view kSuffix = ".snapshot";
constexpr std::size_t kGroupDigits = 8, kIndexDigits = 16;

/// Offsets in the file must not overflow.
constexpr std::uint64_t kSizeBytesMax = std::numeric_limits<std::int64_t>::max() / 2;

bool is_sound(const Snapshot& snapshot) {
  const TrimPoint& at = snapshot.position;
  const bool placed = at.prev_index == Index{} ? at == TrimPoint{} : at.prev_term != Term{};
  return placed && snapshot.origin != 0 && snapshot.size_bytes <= kSizeBytesMax;
}

void put_hex(std::string& out, std::uint64_t value, std::size_t digits) {
  for (std::size_t i = digits; i-- > 0;) out += "0123456789abcdef"[value >> (4 * i) & 15];
}

std::uint64_t take_hex(std::string_view digits) {
  std::uint64_t value = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
  return value;
}

}  // namespace

void write_snapshot_header(std::span<std::byte> block, const Snapshot& snapshot) {
  SLUICE_CHECK(block.size() == kSnapshotContentOffset && is_sound(snapshot));
  const TrimPoint& at = snapshot.position;
  SnapshotHeader header(kSnapshotMagic, kSnapshotVersion, 0, 0, 0, snapshot.origin,
                        at.prev_index.value(), at.prev_term.value(), at.prev_checksum,
                        snapshot.size_bytes, snapshot.content_checksum, snapshot.group.value(), 0);
  header.mutate_checksum(
      header_checksum(std::as_bytes(std::span(&header, 1)), kSnapshotChecksumOffset));
  std::ranges::fill(block, std::byte{0});
  std::memcpy(block.data(), &header, sizeof header);
}

Result<Snapshot> read_snapshot_header(std::span<const std::byte> file) {
  SnapshotHeader header;
  if (file.size() < sizeof header) return fail(Errc::kTruncated);
  std::memcpy(&header, file.data(), sizeof header);
  if (header.magic() != kSnapshotMagic) return fail(Errc::kBadMagic);
  if (header.version() != kSnapshotVersion) return fail(Errc::kBadVersion);
  if (header_checksum(file.first(sizeof header), kSnapshotChecksumOffset) != header.checksum()) {
    return fail(Errc::kBadChecksum);
  }
  const Snapshot snapshot{
      .origin = header.origin(),
      .group = GroupId(header.group()),
      .position = {Index(header.index()), Term(header.term()), header.batch_checksum()},
      .size_bytes = header.size_bytes(),
      .content_checksum = header.content_checksum()};
  if (!is_sound(snapshot)) return fail(Errc::kBadContent);
  return snapshot;
}

std::string snapshot_name(GroupId group, Index index) {
  std::string name;
  put_hex(name, group.value(), kGroupDigits);
  name += '-';
  put_hex(name, index.value(), kIndexDigits);
  return name.append(kSuffix);
}

std::optional<SnapshotName> parse_snapshot_name(std::string_view name) {
  if (name.size() != kGroupDigits + 1 + kIndexDigits + kSuffix.size()) return std::nullopt;
  const SnapshotName found{
      GroupId(static_cast<std::uint32_t>(take_hex(name.substr(0, kGroupDigits)))),
      Index(take_hex(name.substr(kGroupDigits + 1, kIndexDigits)))};
  if (snapshot_name(found.group, found.index) != name) return std::nullopt;
  return found;
}

}  // namespace sluice::segments
