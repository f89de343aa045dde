// The model of a disk: what it may lose it loses sometimes, what it may not lose it never loses. A
// model that is too kind finds nothing, one that is too cruel blames the innocent.
#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>

#include "tests/sim/disk_bench.h"

namespace sluice::sim {
namespace {

// --- a power failure ---------------------------------------------------------------------------

TEST(SimDisk, EachUnsyncedSectorIsKeptLostTornOrZeroedOnItsOwn) {
  std::map<Fate, int> fates;
  bool mixed = false;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 4);
    b.write(file, pattern(0xB, 4 * kPage), 0, false);
    b.disk.crash();
    std::set<Fate> here;
    for (std::size_t i = 0; i < 4 * kPage / kSector; ++i) {
      const Fate fate = fate_of(b, "/f", i, 0xA, 0xB);
      ASSERT_NE(fate, Fate::kNone) << "seed " << seed << " sector " << i;
      ++fates[fate];
      here.insert(fate);
    }
    mixed = mixed || here.size() == 4;
  }
  EXPECT_GT(fates[Fate::kKept], 0);
  EXPECT_GT(fates[Fate::kLost], 0);
  EXPECT_GT(fates[Fate::kTorn], 0);
  EXPECT_GT(fates[Fate::kZeroed], 0);
  EXPECT_TRUE(mixed) << "one power failure, all four fates";
}

TEST(SimDisk, WhatIsDurableNeverChanges) {
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 3);
    b.write(file, pattern(0xB, kPage), kPage, false);  // between two that stay
    const Bytes before = b.all("/f");
    b.disk.crash();
    const Bytes after = b.all("/f");
    ASSERT_EQ(after.size(), 3 * kPage);
    EXPECT_TRUE(std::equal(after.begin(), after.begin() + kPage, before.begin())) << seed;
    EXPECT_TRUE(std::equal(after.begin() + 2 * kPage, after.end(), before.begin() + 2 * kPage));
    b.disk.crash();
    EXPECT_EQ(b.all("/f"), after) << "what a power failure left is durable";
  }
}

TEST(SimDisk, AFileGrowsDurablyOrToAnyLengthBetween) {
  std::set<std::uint64_t> sizes;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 1);
    b.write(file, pattern(0xB, 2 * kPage), kPage, false);
    b.disk.crash();
    const auto size = b.disk.size("/f");
    ASSERT_TRUE(size);
    ASSERT_GE(*size, kPage);
    ASSERT_LE(*size, 3 * kPage);
    EXPECT_EQ(b.disk.pages_in_use(), (*size + kPage - 1) / kPage);
    sizes.insert(*size);
  }
  EXPECT_TRUE(sizes.contains(3 * kPage));
  EXPECT_GT(sizes.size(), 10u);
}

TEST(SimDisk, AWriteOnItsWayAtAPowerFailureLeavesAnyOfIt) {
  for (const bool durable : {false, true}) {
    std::set<Fate> fates;
    for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
      Bench b(seed);
      const auto file = b.durable_file("/f", 2);
      const Bytes bytes = pattern(0xB, 2 * kPage);
      const auto write = b.disk.begin_write(file, bytes, 0, durable);
      EXPECT_TRUE(b.disk.has_write(write));
      EXPECT_EQ(fate_of(b, "/f", 0, 0xA, 0xB), Fate::kLost) << "not complete yet";
      b.disk.crash();
      EXPECT_FALSE(b.disk.has_write(write));
      EXPECT_EQ(b.disk.files_open(), 0u);
      for (std::size_t i = 0; i < 2 * kPage / kSector; ++i) {
        const Fate fate = fate_of(b, "/f", i, 0xA, 0xB);
        ASSERT_NE(fate, Fate::kNone);
        fates.insert(fate);
      }
    }
    EXPECT_EQ(fates.size(), 4u) << (durable ? "durable" : "buffered");
  }
}

// --- names -------------------------------------------------------------------------------------

TEST(SimDisk, NamesThatAreNotSyncedVanishIndependently) {
  std::set<std::vector<std::string>> left;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    for (const char* path : {"/a", "/b", "/c"}) b.write(b.open(path), pattern(0xA, kPage), 0, true);
    b.disk.crash();
    auto names = b.disk.list("/");
    ASSERT_TRUE(names);
    std::ranges::sort(*names);
    left.insert(*names);
  }
  EXPECT_EQ(left.size(), 8u) << "every subset of three names";
}

TEST(SimDisk, ARenameIsOneChange) {
  std::set<std::string> left;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    b.durable_file("/old", 1);
    ASSERT_EQ(b.disk.rename("/old", "/new"), 0);
    EXPECT_FALSE(b.disk.is_durable("/new", 0, kPage));
    EXPECT_FALSE(b.disk.is_durable("/old", 0, kPage));
    b.disk.crash();
    const auto names = b.disk.list("/");
    ASSERT_EQ(names->size(), 1u) << "seed " << seed;
    left.insert(names->front());
    EXPECT_EQ(b.all("/" + names->front()), pattern(0xA, kPage));
  }
  EXPECT_EQ(left, (std::set<std::string>{"old", "new"}));
}

TEST(SimDisk, AnUnlinkedFileMayComeBackUntilItsDirectoryIsSynced) {
  std::set<bool> back;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    b.disk.close(b.durable_file("/f", 1));
    ASSERT_EQ(b.disk.unlink("/f"), 0);
    EXPECT_EQ(b.disk.size("/f"), std::nullopt);
    EXPECT_EQ(b.disk.pages_in_use(), 1u) << "its blocks are freed with its durable name";
    b.disk.crash();
    back.insert(b.disk.size("/f").has_value());
    if (b.disk.size("/f")) {
      EXPECT_EQ(b.all("/f"), pattern(0xA, kPage));
    }
  }
  EXPECT_EQ(back.size(), 2u);

  Bench b(1);
  b.disk.close(b.durable_file("/f", 1));
  ASSERT_EQ(b.disk.unlink("/f"), 0);
  b.sync_names();
  EXPECT_EQ(b.disk.pages_in_use(), 0u);
  b.disk.crash();
  EXPECT_EQ(b.disk.size("/f"), std::nullopt);
}

TEST(SimDisk, ASyncOfADirectoryCoversWhatChangedBeforeItBegan) {
  std::set<bool> late;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto root = b.directory("/");
    b.open("/a");
    const auto first = b.disk.begin_sync(root);
    b.open("/b");
    const auto second = b.disk.begin_sync(root);
    b.open("/c");
    // They end in the other order: neither counts the other's names twice.
    EXPECT_EQ(b.disk.end_sync(second), 0);
    b.open("/d");
    EXPECT_EQ(b.disk.end_sync(first), 0);
    b.disk.crash();
    EXPECT_TRUE(b.disk.size("/a") && b.disk.size("/b")) << "seed " << seed;
    late.insert(b.disk.size("/c").has_value());
  }
  EXPECT_EQ(late.size(), 2u);
}

TEST(SimDisk, WhatLiesInADirectoryIsLostWithItsName) {
  std::set<bool> there;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    ASSERT_EQ(b.disk.make_directory("/d"), 0);
    b.write(b.open("/d/f"), pattern(0xA, kPage), 0, true);
    b.sync_names("/d");
    b.disk.crash();
    EXPECT_EQ(b.disk.size("/d").has_value(), b.disk.size("/d/f").has_value()) << "seed " << seed;
    there.insert(b.disk.size("/d").has_value());
  }
  EXPECT_EQ(there.size(), 2u);
}

TEST(SimDisk, NamesAnswerAsTheKernelDoes) {
  Bench b(1);
  EXPECT_EQ(b.disk.open("/f", {}), -ENOENT);
  EXPECT_EQ(b.disk.open("/none/f", {.create = true}), -ENOENT);
  b.open("/f");
  EXPECT_EQ(b.disk.open("/f", {.create = true, .exclusive = true}), -EEXIST);
  EXPECT_EQ(b.disk.open("/f", {.directory = true}), -ENOTDIR);
  EXPECT_EQ(b.disk.make_directory("/f"), -EEXIST);
  EXPECT_EQ(b.disk.rename("/none", "/g"), -ENOENT);
  EXPECT_EQ(b.disk.unlink("/none"), -ENOENT);
  EXPECT_EQ(b.disk.list("/none"), std::nullopt);
  EXPECT_EQ(b.disk.make_directory("/d"), 0);
  EXPECT_EQ(b.disk.make_directory("/d"), 0);
  b.open("/d/inner");
  EXPECT_EQ(b.disk.list("/")->size(), 2u) << "not what lies deeper";
  // A rename replaces.
  b.write(b.open("/g"), pattern(0xB, kPage), 0, false);
  EXPECT_EQ(b.disk.rename("/g", "/f"), 0);
  EXPECT_EQ(b.all("/f"), pattern(0xB, kPage));
}

// --- sync --------------------------------------------------------------------------------------

TEST(SimDisk, ASyncCoversWhatCompletedBeforeItBeganAndNothingLater) {
  std::set<Fate> later, on_its_way;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 3);
    const Bytes bytes = pattern(0xB, 3 * kPage);
    const auto part = [&](std::size_t page) {
      return std::span(bytes).subspan(page * kPage, kPage);
    };
    const auto write = [&](std::size_t page) {
      return b.disk.begin_write(file, part(page), page * kPage, false);
    };
    (void)b.disk.end_write(write(0), nullptr);
    const auto pending = write(1);
    const auto sync = b.disk.begin_sync(file);
    (void)b.disk.end_write(pending, nullptr);
    (void)b.disk.end_write(write(2), nullptr);
    ASSERT_EQ(b.disk.end_sync(sync), 0);
    EXPECT_TRUE(b.disk.is_durable("/f", 0, kPage));
    EXPECT_FALSE(b.disk.is_durable("/f", kPage, kPage));
    EXPECT_FALSE(b.disk.is_durable("/f", 2 * kPage, kPage));
    b.disk.crash();
    for (std::size_t i = 0; i < kPage / kSector; ++i) {
      ASSERT_EQ(fate_of(b, "/f", i, 0xA, 0xB), Fate::kKept) << "seed " << seed;
      on_its_way.insert(fate_of(b, "/f", i + kPage / kSector, 0xA, 0xB));
      later.insert(fate_of(b, "/f", i + 2 * kPage / kSector, 0xA, 0xB));
    }
  }
  EXPECT_TRUE(later.contains(Fate::kLost) && later.contains(Fate::kKept));
  EXPECT_TRUE(on_its_way.contains(Fate::kLost) && on_its_way.contains(Fate::kKept));
}

TEST(SimDisk, ADurableWriteDuringASyncIsNotTakenBack) {
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 1);
    b.write(file, pattern(0xB, kPage), 0, false);
    const auto sync = b.disk.begin_sync(file);
    b.write(file, pattern(0xC, kPage), 0, true);
    ASSERT_EQ(b.disk.end_sync(sync), 0);
    EXPECT_TRUE(b.disk.is_durable("/f", 0, kPage));
    b.disk.crash();
    ASSERT_EQ(b.all("/f"), pattern(0xC, kPage)) << "seed " << seed;
  }
}

TEST(SimDisk, DurableZerosDuringASyncAreNotTakenBackEither) {
  Bench b(1);
  const auto file = b.open("/f");
  b.sync_names();
  b.write(file, pattern(0xB, kPage), 0, false);
  const auto sync = b.disk.begin_sync(file);
  b.write(file, Bytes(kPage), 0, true);
  ASSERT_EQ(b.disk.end_sync(sync), 0);
  EXPECT_TRUE(b.disk.is_durable("/f", 0, kPage));
  b.disk.crash();
  EXPECT_EQ(b.all("/f"), Bytes(kPage));
}

TEST(SimDisk, APageThatIsWrittenAgainDuringASyncIsTheOneOrTheOther) {
  std::set<Fate> fates;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 1);
    b.write(file, pattern(0xB, kPage), 0, false);
    const auto sync = b.disk.begin_sync(file);
    b.write(file, pattern(0xC, kPage), 0, false);
    ASSERT_EQ(b.disk.end_sync(sync), 0);
    EXPECT_FALSE(b.disk.is_durable("/f", 0, kPage));
    b.disk.crash();
    for (std::size_t i = 0; i < kPage / kSector; ++i) {
      const Fate fate = fate_of(b, "/f", i, 0xB, 0xC);
      ASSERT_NE(fate, Fate::kNone) << "older than what was synced: seed " << seed;
      fates.insert(fate);
    }
  }
  EXPECT_TRUE(fates.contains(Fate::kKept) && fates.contains(Fate::kLost));
}

TEST(SimDisk, ASyncHoldsForASectorWhosePageIsWrittenMeanwhile) {
  const Bytes bytes = pattern(0xB, kPage);
  for (const bool durable : {false, true}) {
    for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
      Bench b(seed);
      const auto file = b.durable_file("/f", 1);
      const auto write = [&](std::size_t sector, bool and_durable) {
        const auto part = std::span(bytes).subspan(sector * kSector, kSector);
        (void)b.disk.end_write(b.disk.begin_write(file, part, sector * kSector, and_durable),
                               nullptr);
      };
      write(0, false);
      const auto sync = b.disk.begin_sync(file);
      write(1, durable);
      ASSERT_EQ(b.disk.end_sync(sync), 0);
      b.disk.crash();
      ASSERT_EQ(fate_of(b, "/f", 0, 0xA, 0xB), Fate::kKept)
          << "seed " << seed << (durable ? " beside a durable write" : " beside a buffered write");
      if (durable) {
        ASSERT_EQ(fate_of(b, "/f", 1, 0xA, 0xB), Fate::kKept);
      }
    }
  }
}

TEST(SimDisk, S35_AFailedSyncDropsThePagesAndTheNextOneSucceeds) {
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 1);
    b.write(file, pattern(0xB, kPage), 0, false);
    b.disk.faults.sync_error = kAlways;
    EXPECT_EQ(b.sync(file), -EIO);
    b.disk.faults.sync_error = 0;
    EXPECT_TRUE(b.disk.has_lied());
    EXPECT_EQ(b.sync(file), 0) << "the kernel has forgotten";
    EXPECT_EQ(b.all("/f"), pattern(0xB, kPage)) << "reads do not show it";
    EXPECT_FALSE(b.disk.is_durable("/f", 0, kPage));
    b.disk.crash();
    ASSERT_EQ(b.all("/f"), pattern(0xA, kPage)) << "the power failure does: seed " << seed;
  }
}

TEST(SimDisk, AnAbandonedSyncMakesNothingDurable) {
  Bench b(1);
  const auto file = b.durable_file("/f", 1);
  b.write(file, pattern(0xB, kPage), 0, false);
  const auto sync = b.disk.begin_sync(file);
  EXPECT_TRUE(b.disk.has_sync(sync));
  b.disk.abandon_sync(sync);
  EXPECT_FALSE(b.disk.has_sync(sync));
  EXPECT_FALSE(b.disk.is_durable("/f", 0, kPage));
}

// --- processes that go while writes are on their way -------------------------------------------

TEST(SimDisk, ADetachedWriteGoesOnWithoutItsProcess) {
  Bench b(1);
  const auto file = b.durable_file("/f", 2);
  Disk::WriteId write = 0;
  {
    Bytes bytes = pattern(0xB, kPage);
    write = b.disk.begin_write(file, bytes, kPage, true);
    b.disk.detach_write(write);
    std::ranges::fill(bytes, std::byte{0});
  }
  b.disk.close(file);
  EXPECT_EQ(b.disk.files_open(), 1u) << "the operation holds the file";
  bool changed = true;
  EXPECT_EQ(b.disk.end_write(write, &changed), static_cast<std::int32_t>(kPage));
  EXPECT_FALSE(changed);
  EXPECT_EQ(b.disk.peek("/f", kPage, kPage), pattern(0xB, kPage));
  EXPECT_TRUE(b.disk.is_durable("/f", kPage, kPage));
  EXPECT_EQ(b.disk.files_open(), 0u);
}

TEST(SimDisk, AnAbandonedWriteLeavesAnyPartAndNothingDurable) {
  std::set<std::size_t> parts;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Bench b(seed);
    const auto file = b.durable_file("/f", 3);
    const Bytes bytes = pattern(0xB, 3 * kPage);
    const auto write = b.disk.begin_write(file, bytes, 0, true);
    b.disk.abandon_write(write);
    EXPECT_FALSE(b.disk.has_write(write));
    const Bytes left = b.all("/f");
    const auto part =
        static_cast<std::size_t>(std::ranges::mismatch(left, bytes).in1 - left.begin());
    EXPECT_TRUE(part == 0 || !b.disk.is_durable("/f", 0, part));
    parts.insert(part);
  }
  EXPECT_EQ(parts, (std::set<std::size_t>{0, kPage, 2 * kPage, 3 * kPage}));
}

TEST(SimDisk, ABufferThatChangesOnTheWayIsNoticed) {
  Bench b(1);
  const auto file = b.open("/f");
  for (const std::size_t at : {std::size_t{0}, kPage / 2, kPage - 1}) {
    Bytes bytes = pattern(0xB, kPage);
    bool changed = true;
    (void)b.disk.end_write(b.disk.begin_write(file, bytes, 0, false), &changed);
    EXPECT_FALSE(changed);
    const auto write = b.disk.begin_write(file, bytes, 0, false);
    bytes[at] ^= std::byte{1};
    (void)b.disk.end_write(write, &changed);
    EXPECT_TRUE(changed);
  }
}

}  // namespace
}  // namespace sluice::sim
