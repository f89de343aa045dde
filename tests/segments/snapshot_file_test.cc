// The header of a snapshot: round trip, golden bytes, each byte flipped, each length cut.
#include "segments/snapshot_file.h"

#include <gtest/gtest.h>

#include "tests/wire/guarded.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

using sluice::test::Bytes;
using sluice::test::expect_guarded;
using sluice::test::first;
using sluice::test::from_hex;
using sluice::test::to_hex;

constexpr Snapshot kSnapshot{.origin = 0xC1,
                             .group = GroupId(3),
                             .position = {Index(1234), Term(5), 0xC2},
                             .size_bytes = kPieceBytes + 5,
                             .content_checksum = 0xC3};

Bytes snapshot_bytes(const Snapshot& snapshot = kSnapshot) {
  Bytes block(kSnapshotContentOffset);
  write_snapshot_header(block, snapshot);
  return block;
}

TEST(SnapshotFile, RoundTripAndGoldenBytes) {
  EXPECT_EQ(read_snapshot_header(snapshot_bytes()), kSnapshot);
  EXPECT_EQ(to_hex(first(snapshot_bytes(), 72)), to_hex(from_hex(R"(
53 4c 55 54 01 00 00 00  8e d2 d4 b7 2a c8 f8 b9
c1 00 00 00 00 00 00 00  d2 04 00 00 00 00 00 00
05 00 00 00 00 00 00 00  c2 00 00 00 00 00 00 00
05 00 04 00 00 00 00 00  c3 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00
)")));
  EXPECT_EQ(snapshot_sums_offset(kSnapshot.size_bytes), 4096 + kPieceBytes + 8);
  EXPECT_EQ(snapshot_file_bytes(kSnapshot.size_bytes), 4096 + kPieceBytes + 8 + 2 * 8);
  EXPECT_EQ(snapshot_file_bytes(0), 4096u);
}

TEST(SnapshotFile, EachByteAndLengthIsGuarded) {
  expect_guarded(snapshot_bytes(), 72,
                 [](const Bytes& file) { return read_snapshot_header(file).has_value(); });
}

TEST(SnapshotFile, OnlyAFirstStateHasNoPosition) {
  Snapshot snapshot = kSnapshot;
  snapshot.position = {};
  EXPECT_EQ(read_snapshot_header(snapshot_bytes(snapshot)), snapshot);
  Bytes block = snapshot_bytes(snapshot);
  sluice::test::put(block, 40, std::uint64_t{1});  // a checksum without an entry
  sluice::test::put(block, 8, header_checksum(std::span(block).first(72), 8));
  EXPECT_EQ(read_snapshot_header(block).error(), Errc::kBadContent);
}

TEST(SnapshotFile, Names) {
  EXPECT_EQ(snapshot_name(GroupId(3), Index(1234)), "00000003-00000000000004d2.snapshot");
  const SnapshotName last{GroupId(~0u), Index(~std::uint64_t{0})};
  EXPECT_EQ(parse_snapshot_name(snapshot_name(last.group, last.index)), last);
  for (const char* name :
       {"", "00000003-00000000000004d2.snapsho", "00000003-00000000000004D2.snapshot",
        "00000003_00000000000004d2.snapshot", "0000000x-00000000000004d2.snapshot",
        "00000003-00000000000004d2.snapshot.tmp"}) {
    EXPECT_FALSE(parse_snapshot_name(name)) << name;
  }
}

}  // namespace
}  // namespace sluice::segments
