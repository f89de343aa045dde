// Errors of a simulated disk, a full one, and another disk in its place.
#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>

#include "tests/sim/disk_bench.h"

namespace sluice::sim {
namespace {

// --- transfers that go wrong -------------------------------------------------------------------

TEST(SimDisk, TransfersAreShortByWholePagesButNeverEmpty) {
  std::set<std::int32_t> written, read;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 4);
    b.disk.faults.short_transfer = kAlways;
    const std::int32_t size = b.write(file, pattern(0xB, 4 * kPage), 0, true);
    ASSERT_GT(size, 0);
    written.insert(size);
    const auto done = static_cast<std::size_t>(size);
    const Bytes left = b.all("/f"), is = pattern(0xB, 4 * kPage), was = pattern(0xA, 4 * kPage);
    EXPECT_TRUE(std::equal(left.begin(), left.begin() + size, is.begin()));
    EXPECT_TRUE(std::equal(left.begin() + size, left.end(), was.begin() + size));
    EXPECT_TRUE(b.disk.is_durable("/f", 0, done));
    Bytes buffer(4 * kPage);
    read.insert(b.disk.read(file, buffer, 0));
    EXPECT_EQ(b.write(file, pattern(0xC, kPage), 0, false), static_cast<std::int32_t>(kPage));
  }
  const std::set<std::int32_t> expected{kPage, 2 * kPage, 3 * kPage, 4 * kPage};
  EXPECT_EQ(written, expected);
  EXPECT_EQ(read, expected);
}

TEST(SimDisk, AFailedWriteLeavesAnyPartAndNothingDurable) {
  std::set<std::size_t> parts;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 3);
    b.disk.faults.write_error = kAlways;
    ASSERT_EQ(b.write(file, pattern(0xB, 3 * kPage), 0, true), -EIO);
    const Bytes left = b.all("/f"), is = pattern(0xB, 3 * kPage), was = pattern(0xA, 3 * kPage);
    const auto part = static_cast<std::size_t>(std::ranges::mismatch(left, is).in1 - left.begin());
    EXPECT_TRUE(std::equal(left.begin() + static_cast<std::ptrdiff_t>(part), left.end(),
                           was.begin() + static_cast<std::ptrdiff_t>(part)));
    EXPECT_TRUE(part == 0 || !b.disk.is_durable("/f", 0, part));
    parts.insert(part);
  }
  EXPECT_EQ(parts, (std::set<std::size_t>{0, kPage, 2 * kPage, 3 * kPage}));
}

TEST(SimDisk, AReadFails) {
  Bench b(1);
  const auto file = b.durable_file("/f", 1);
  Bytes buffer(kPage);
  EXPECT_EQ(b.disk.read(file, buffer, 0), static_cast<std::int32_t>(kPage));
  EXPECT_EQ(buffer, pattern(0xA, kPage));
  EXPECT_EQ(b.disk.read(file, buffer, kPage), 0) << "the end of the file";
  b.disk.faults.read_error = kAlways;
  EXPECT_EQ(b.disk.read(file, buffer, 0), -EIO);
}

TEST(SimDisk, S36_AFullDiskTakesWhatFitsThenNothingNew) {
  Bench b(1);
  const auto file = b.durable_file("/f", 2);
  b.disk.close(b.durable_file("/filler", 3));
  b.disk.capacity_pages = b.disk.pages_in_use() + 2;
  EXPECT_EQ(b.write(file, pattern(0xB, 4 * kPage), 2 * kPage, true),
            static_cast<std::int32_t>(2 * kPage));
  EXPECT_EQ(b.disk.size("/f"), 4 * kPage);
  EXPECT_EQ(b.write(file, pattern(0xB, kPage), 4 * kPage, true), -ENOSPC);
  EXPECT_EQ(b.disk.size("/f"), 4 * kPage);
  EXPECT_EQ(b.write(file, pattern(0xC, 4 * kPage), 0, true), static_cast<std::int32_t>(4 * kPage))
      << "what has its blocks can be overwritten";
  EXPECT_EQ(b.disk.open("/new", {.create = true}), -ENOSPC);
  EXPECT_GE(b.disk.open("/f", {}), 0);
  ASSERT_EQ(b.disk.unlink("/filler"), 0);
  EXPECT_EQ(b.write(file, pattern(0xB, kPage), 4 * kPage, true), -ENOSPC) << "not free yet";
  b.sync_names();
  EXPECT_EQ(b.write(file, pattern(0xB, kPage), 4 * kPage, true), static_cast<std::int32_t>(kPage));
  EXPECT_GE(b.disk.open("/new", {.create = true}), 0);
  EXPECT_EQ(b.disk.pages_in_use(), 5u);
}

TEST(SimDisk, AllocatedBlocksAreZerosAndDurableAfterASync) {
  Bench b(1);
  const auto file = b.durable_file("/f", 1);
  b.disk.capacity_pages = b.disk.pages_in_use() + 2;
  EXPECT_EQ(b.disk.allocate(file, 4 * kPage), -ENOSPC);
  EXPECT_EQ(b.disk.size("/f"), kPage) << "all or nothing";
  EXPECT_EQ(b.disk.allocate(file, 3 * kPage), 0);
  Bytes buffer(kPage);
  EXPECT_EQ(b.disk.read(file, buffer, 2 * kPage), static_cast<std::int32_t>(kPage));
  EXPECT_EQ(buffer, Bytes(kPage));
  EXPECT_EQ(b.disk.read(file, buffer, 0), static_cast<std::int32_t>(kPage));
  EXPECT_EQ(buffer, pattern(0xA, kPage)) << "what was there stays";
  EXPECT_FALSE(b.disk.is_durable("/f", kPage, 2 * kPage));
  b.sync(file);
  EXPECT_TRUE(b.disk.is_durable("/f", kPage, 2 * kPage));
  b.disk.can_allocate = false;
  EXPECT_EQ(b.disk.allocate(file, 3 * kPage), -EOPNOTSUPP);
}

TEST(SimDisk, S40_AMisdirectedWriteLandsWholeAtAnotherPlaceOfTheFile) {
  std::set<std::size_t> places;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 6);
    b.disk.faults.misdirected_write = kAlways;
    const Bytes bytes = pattern(0xB, kPage);
    ASSERT_EQ(b.write(file, bytes, 2 * kPage, true), static_cast<std::int32_t>(kPage)) << "a lie";
    EXPECT_TRUE(b.disk.has_lied());
    std::size_t found = 0;
    for (std::size_t page = 0; page < 6; ++page) {
      const Bytes left = b.disk.peek("/f", page * kPage, kPage);
      if (left == bytes) {
        places.insert(page);
        ++found;
      } else {
        const Bytes was = pattern(0xA, 6 * kPage);
        EXPECT_TRUE(std::ranges::equal(left, std::span(was).subspan(page * kPage, kPage)));
      }
    }
    EXPECT_EQ(found, 1u);
  }
  EXPECT_EQ(places.size(), 6u);
}

TEST(SimDisk, AReadMayComeFromAnotherPlaceOrWithAWrongBit) {
  std::set<std::byte> seen;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.open("/f");
    for (std::uint8_t page = 0; page < 4; ++page) {
      b.write(file, Bytes(kPage, std::byte{page}), page * kPage, true);
    }
    EXPECT_FALSE(b.disk.has_lied());
    b.disk.faults.misdirected_read = kAlways;
    Bytes buffer(kPage);
    ASSERT_EQ(b.disk.read(file, buffer, kPage), static_cast<std::int32_t>(kPage));
    EXPECT_EQ(buffer, Bytes(kPage, buffer[0]));
    seen.insert(buffer[0]);
    EXPECT_TRUE(b.disk.has_lied());

    b.disk.faults = {.flip_on_read = kAlways};
    ASSERT_EQ(b.disk.read(file, buffer, kPage), static_cast<std::int32_t>(kPage));
    int bits = 0;
    for (const std::byte byte : buffer) {
      bits += std::popcount(std::to_integer<std::uint8_t>(byte ^ std::byte{1}));
    }
    EXPECT_EQ(bits, 1);
    b.disk.faults = {};
    ASSERT_EQ(b.disk.read(file, buffer, kPage), static_cast<std::int32_t>(kPage));
    EXPECT_EQ(buffer, Bytes(kPage, std::byte{1})) << "only that read was wrong";
  }
  EXPECT_EQ(seen.size(), 4u);
}

TEST(SimDisk, S28_RotDamagesOneSectorForGood) {
  std::set<std::string> places;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    b.durable_file("/x.seg", 2);
    b.durable_file("/y.log", 2);
    EXPECT_EQ(b.disk.rot(".none"), std::nullopt);
    EXPECT_FALSE(b.disk.has_lied());
    const auto what = b.disk.rot(".seg");
    ASSERT_TRUE(what);
    places.insert(*what);
    EXPECT_TRUE(b.disk.has_lied());
    const auto damaged = [&] {
      std::vector<std::size_t> sectors;
      for (std::size_t i = 0; i < 2 * kPage / kSector; ++i) {
        if (fate_of(b, "/x.seg", i, 0xA, 0xA) != Fate::kKept) sectors.push_back(i);
      }
      return sectors;
    };
    const auto hit = damaged();
    ASSERT_EQ(hit.size(), 1u);
    EXPECT_EQ(*what, "/x.seg at " + std::to_string(hit[0] * kSector));
    EXPECT_EQ(b.all("/y.log"), pattern(0xA, 2 * kPage));
    b.disk.crash();
    EXPECT_EQ(damaged(), hit) << "in what is durable, too";
  }
  EXPECT_EQ(places.size(), 2 * kPage / kSector);
}

// --- another disk ------------------------------------------------------------------------------

TEST(SimDisk, S56_AWipedDiskIsEmptyAndWorks) {
  Bench b(1);
  ASSERT_EQ(b.disk.make_directory("/d"), 0);
  const auto file = b.durable_file("/f", 2);
  const Bytes bytes = pattern(0xB, kPage);
  const auto write = b.disk.begin_write(file, bytes, 0, true);
  b.disk.wipe();
  EXPECT_FALSE(b.disk.has_write(write));
  EXPECT_EQ(b.disk.list("/"), std::vector<std::string>{});
  EXPECT_EQ(b.disk.size("/f"), std::nullopt);
  EXPECT_EQ(b.disk.pages_in_use(), 0u);
  EXPECT_EQ(b.disk.files_open(), 0u);
  b.disk.crash();
  EXPECT_EQ(b.disk.list("/"), std::vector<std::string>{});
  b.durable_file("/f", 1);
  EXPECT_TRUE(b.disk.is_durable("/f", 0, kPage));
}

TEST(SimDisk, S57_ABackupHoldsWhatWasDurableAndComesBackWhole) {
  Bench b(1);
  ASSERT_EQ(b.disk.make_directory("/d"), 0);
  b.sync_names();
  const auto file = b.durable_file("/f", 2);
  b.write(b.open("/d/inner"), pattern(0xC, kPage), 0, true);
  b.sync_names("/d");
  b.write(file, pattern(0xB, kPage), 0, false);
  b.open("/unsynced");
  const auto backup = b.disk.backup();
  b.write(file, pattern(0xD, 4 * kPage), 0, true);
  ASSERT_EQ(b.disk.unlink("/d/inner"), 0);
  b.sync_names("/d");
  b.disk.restore(*backup);
  EXPECT_EQ(b.all("/f"), pattern(0xA, 2 * kPage));
  EXPECT_EQ(b.all("/d/inner"), pattern(0xC, kPage));
  EXPECT_EQ(b.disk.size("/unsynced"), std::nullopt);
  EXPECT_EQ(b.disk.pages_in_use(), 3u);
  EXPECT_TRUE(b.disk.is_durable("/f", 0, 2 * kPage));
  b.disk.crash();
  EXPECT_EQ(b.all("/f"), pattern(0xA, 2 * kPage));
  b.sync_names("/d");  // it is a directory still
  // Once more: the backup itself was not changed by what was written to its copy.
  b.disk.restore(*backup);
  EXPECT_EQ(b.all("/f"), pattern(0xA, 2 * kPage));
}

TEST(SimDisk, ABackupHasTheLengthThatWasDurable) {
  Bench b(1);
  const auto file = b.durable_file("/f", 2);
  b.write(file, pattern(0xB, kPage), 3 * kPage, false);
  const auto backup = b.disk.backup();
  b.disk.restore(*backup);
  EXPECT_EQ(b.all("/f"), pattern(0xA, 2 * kPage));
}

}  // namespace
}  // namespace sluice::sim
