// engine/storage/tail: chunks leave oldest first, and only when nobody needs them.
#include "engine/storage/tail.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <deque>
#include <memory>
#include <random>
#include <thread>
#include <vector>

#include "tests/storage/stream_on_disk.h"

namespace sluice::storage {
namespace {

constexpr std::size_t kChunk = 8192;

segments::Location location(std::uint64_t seq, std::uint32_t offset, std::uint32_t size) {
  return {ChunkSeq(seq), Epoch(1), offset, size};
}

/// Opens chunk `seq`, puts one record of `size` bytes of `fill` at its 96th byte, closes it.
bool put(Tail& tail, std::uint64_t seq, std::size_t size, std::byte fill) {
  const auto buffer = tail.open(ChunkSeq(seq));
  if (buffer.empty()) return false;
  const auto record = buffer.subspan(96, size);
  std::memset(record.data(), static_cast<int>(fill), record.size());
  tail.placed(
      location(seq, static_cast<std::uint32_t>(4096 * seq + 96), static_cast<std::uint32_t>(size)),
      record);
  tail.close(4096);
  return true;
}

TEST(Tail, FindsRecordsOfOpenAndClosedChunks) {
  Tail tail(4 * kChunk, kChunk);
  ASSERT_TRUE(put(tail, 7, 64, std::byte{0xAB}));
  const auto found = tail.find(location(7, 4096 * 7 + 96, 64));
  ASSERT_EQ(found.size(), 64u);
  EXPECT_EQ(found[63], std::byte{0xAB});

  const auto buffer = tail.open(ChunkSeq(8));
  EXPECT_TRUE(tail.find(location(8, 0, 8)).empty()) << "nothing was placed yet";
  tail.placed(location(8, 40'096, 32), buffer.subspan(96, 32));
  EXPECT_EQ(tail.find(location(8, 40'096, 32)).data(), buffer.data() + 96);
  EXPECT_TRUE(tail.find(location(9, 0, 8)).empty());
  EXPECT_TRUE(tail.find(location(6, 0, 8)).empty());
}

TEST(Tail, GivesNoRoomWhileTheOldestIsNotWritten) {
  Tail tail(4 * kChunk, kChunk);
  std::uint64_t seq = 1;
  while (put(tail, seq, 8, std::byte{1})) ++seq;
  EXPECT_GE(seq, 4u);
  EXPECT_TRUE(tail.crowded());
  EXPECT_FALSE(tail.oldest_is_pinned());
  tail.on_written(ChunkSeq(1));
  tail.on_written(ChunkSeq(2));
  EXPECT_TRUE(put(tail, seq, 8, std::byte{2}));
  EXPECT_TRUE(tail.find(location(1, 4096 + 96, 8)).empty()) << "its memory was given away";
}

// S43: who does not take its bytes holds the memory, and is found.
TEST(Tail, S43_KeepsWhatIsPinnedAndSaysSo) {
  Tail tail(4 * kChunk, kChunk);
  ASSERT_TRUE(put(tail, 1, 8, std::byte{1}));
  tail.on_written(ChunkSeq(1));
  tail.pin(ChunkSeq(1));
  std::uint64_t seq = 2;
  while (put(tail, seq, 8, std::byte{3})) tail.on_written(ChunkSeq(seq++));
  EXPECT_TRUE(tail.crowded());
  EXPECT_TRUE(tail.oldest_is_pinned());
  EXPECT_EQ(tail.oldest(), ChunkSeq(1));
  EXPECT_EQ(tail.find(location(1, 4096 + 96, 8))[0], std::byte{1}) << "not overwritten";
  tail.unpin(ChunkSeq(1));
  EXPECT_TRUE(put(tail, seq, 8, std::byte{4}));
}

TEST(Tail, NeverHandsOutMemoryThatIsInUse) {
  Tail tail(5 * kChunk, kChunk);
  struct Live {
    std::uint64_t seq;
    std::byte fill;
  };
  std::vector<Live> live;
  std::uint64_t random = 88172645463325252ull;
  const auto draw = [&](std::uint64_t below) {
    random ^= random << 13, random ^= random >> 7, random ^= random << 17;
    return random % below;
  };
  std::uint64_t seq = 1;
  for (int step = 0; step < 20'000; ++step) {
    const auto fill = static_cast<std::byte>(seq & 0xFF);
    if (put(tail, seq, 4000, fill)) {
      tail.pin(ChunkSeq(seq));
      tail.on_written(ChunkSeq(seq));
      live.push_back({seq++, fill});
    }
    for (const Live& chunk : live) {
      const auto bytes =
          tail.find(location(chunk.seq, static_cast<std::uint32_t>(4096 * chunk.seq + 96), 4000));
      ASSERT_EQ(bytes.size(), 4000u);
      ASSERT_EQ(bytes.front(), chunk.fill);
      ASSERT_EQ(bytes.back(), chunk.fill);
    }
    while (!live.empty() && draw(3) == 0) {
      const auto gone = live.begin() + static_cast<std::ptrdiff_t>(draw(live.size()));
      tail.unpin(ChunkSeq(gone->seq));
      live.erase(gone);
    }
  }
  EXPECT_GT(seq, 1000u);
}

TEST(Tail, AnAbandonedChunkLeavesNoTrace) {
  Tail tail(4 * kChunk, kChunk);
  const std::size_t before = tail.bytes_used();
  ASSERT_FALSE(tail.open(ChunkSeq(1)).empty());
  tail.abandon();
  EXPECT_EQ(tail.bytes_used(), before);
  EXPECT_TRUE(put(tail, 1, 8, std::byte{1}));
}

/// The test says what is ready.
struct GivenPages final : io::PageIo {
  struct Preparer final : io::PagePreparer {
    explicit Preparer(GivenPages& of) : pages(of) {}
    void want(std::size_t size_bytes) override { pages.wanted_bytes = size_bytes; }
    std::size_t ready_bytes() override { return std::min(pages.ready_bytes, pages.memory.size()); }
    GivenPages& pages;
  };
  std::unique_ptr<io::PagePreparer> prepare_pages(std::span<std::byte> of,
                                                  std::size_t first_bytes) override {
    memory = of;
    ready_bytes = wanted_bytes = first_bytes;
    return std::make_unique<Preparer>(*this);
  }
  std::span<std::byte> memory;
  std::size_t ready_bytes = 0, wanted_bytes = 0;
};

/// Of what put() has placed.
std::span<const std::byte> record_of(const Tail& tail, std::uint64_t seq, std::uint32_t size = 8) {
  return tail.find(location(seq, static_cast<std::uint32_t>(4096 * seq + 96), size));
}

TEST(Tail, WrapsEarlyUntilMorePagesAreReady) {
  GivenPages pages;
  Tail tail(64 * kChunk, kChunk, &pages);
  std::uint64_t seq = 1;
  const auto pass = [&](int chunks) {
    for (; chunks > 0; --chunks, ++seq) {
      ASSERT_TRUE(put(tail, seq, 8, std::byte{1}));
      ASSERT_LT(record_of(tail, seq).data(), pages.memory.data() + pages.ready_bytes);
      tail.on_written(ChunkSeq(seq));
    }
  };
  pass(40);
  EXPECT_LE(tail.bytes_used(), 2 * kChunk);
  EXPECT_GE(pages.wanted_bytes, 40 * 4096u);
  EXPECT_LE(pages.wanted_bytes, 40 * 4096u + 2 * kChunk);
  pages.ready_bytes = pages.memory.size();
  pass(200);
  EXPECT_GE(tail.bytes_used(), 62 * kChunk);
}

TEST(Tail, ASmallRingRefusesNoChunkAndKeepsItsLoans) {
  for (const int hold : {0, 1, 2}) {
    GivenPages pages;
    Tail tail(64 * kChunk, kChunk, &pages);
    std::uint64_t seq = 1;
    for (; seq < 6; ++seq) {  // it wraps
      ASSERT_TRUE(put(tail, seq, 8, std::byte{1}));
      tail.on_written(ChunkSeq(seq));
    }
    ASSERT_TRUE(put(tail, 6, 8, std::byte{6}));
    if (hold != 0) tail.on_written(ChunkSeq(6));
    if (hold == 1) tail.pin(ChunkSeq(6));
    const auto ring = hold == 2 ? tail.lend(ChunkSeq(6)) : nullptr;
    for (seq = 7; seq < 125; ++seq) {
      ASSERT_TRUE(put(tail, seq, 8, std::byte{2})) << seq;
      tail.on_written(ChunkSeq(seq));
    }
    ASSERT_FALSE(record_of(tail, 6).empty());
    EXPECT_EQ(record_of(tail, 6)[0], std::byte{6});
  }
}

TEST(Tail, AGrowingRingOverwritesNothingThatItCanFindOrHasLent) {
  for (unsigned seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE(seed);
    std::minstd_rand random(seed);
    GivenPages pages;
    Tail tail(16 * kChunk, kChunk, &pages);
    struct Held {
      std::uint64_t seq;
      std::span<const std::byte> bytes;
      std::shared_ptr<const io::AlignedBuffer> ring;  // nullptr: it is pinned
    };
    std::deque<Held> held;
    const auto is_intact = [](std::uint64_t seq, std::span<const std::byte> bytes) {
      return bytes.front() == static_cast<std::byte>(seq) && bytes.back() == bytes.front();
    };
    for (std::uint64_t seq = 1; seq < 200;) {
      if (random() % 8 == 0) pages.ready_bytes += 4096 * (random() % 4);
      if (const auto buffer = tail.open(ChunkSeq(seq)); !buffer.empty()) {
        std::memset(buffer.data(), static_cast<int>(seq), buffer.size());
        tail.placed(location(seq, static_cast<std::uint32_t>(4096 * seq), 8), buffer);
        tail.close(4096 * (1 + random() % 2));
        tail.on_written(ChunkSeq(seq));
        if (random() % 16 == 0) {
          const bool lends = random() % 2 == 0;
          if (!lends) tail.pin(ChunkSeq(seq));
          held.push_back({seq, buffer.first(4096), lends ? tail.lend(ChunkSeq(seq)) : nullptr});
        }
        ++seq;
      }
      for (std::uint64_t kept = tail.oldest().value(); kept < seq; ++kept)
        ASSERT_TRUE(is_intact(kept, record_of(tail, kept, 4000))) << kept;
      for (const Held& one : held) ASSERT_TRUE(is_intact(one.seq, one.bytes)) << one.seq;
      if (held.empty() || random() % (1 + seed % 20) != 0) continue;
      const ChunkSeq first(held.front().seq);
      held.front().ring ? tail.give_back(first) : tail.unpin(first);
      held.pop_front();
    }
  }
}

std::size_t resident_bytes(std::span<std::byte> memory) {
  const auto page = static_cast<std::size_t>(::getpagesize());
  const std::size_t before = reinterpret_cast<std::uintptr_t>(memory.data()) % page;
  std::vector<unsigned char> pages((before + memory.size() + page - 1) / page);
  EXPECT_EQ(::mincore(memory.data() - before, before + memory.size(), pages.data()), 0);
  return page * static_cast<std::size_t>(std::ranges::count_if(pages, [](int p) { return p & 1; }));
}

TEST(Tail, ChunksGetOnlyResidentPagesAndTheRingGrowsOnlyWithTheLoad) {
  constexpr std::size_t kMiB = 1u << 20;
  const auto io = StreamOnDisk::make_io();
  Tail tail(256 * kMiB, kMiB, dynamic_cast<io::PageIo*>(io.get()));
  const std::span<std::byte> ring(tail.open(ChunkSeq(1)).data(), 256 * kMiB);
  tail.abandon();
  EXPECT_LE(resident_bytes(ring), 10 * kMiB);
  std::uint64_t seq = 1;
  const auto pass = [&](int chunks) {
    for (; chunks > 0; --chunks, ++seq) {
      const auto buffer = tail.open(ChunkSeq(seq));
      ASSERT_GE(resident_bytes(buffer), kMiB) << seq;
      tail.close(kMiB);
      tail.on_written(ChunkSeq(seq));
    }
  };
  pass(16);
  while (resident_bytes(ring) < 20 * kMiB)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_LE(resident_bytes(ring), 28 * kMiB);
  pass(40);
  EXPECT_GE(tail.bytes_used(), 16 * kMiB);
}

}  // namespace
}  // namespace sluice::storage
