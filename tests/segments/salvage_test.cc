// What a start makes of damage: it masks what it knows (known_damage.h), and cuts the stream at
// what it does not know (salvage.h).
#include "segments/salvage.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "segments/known_damage.h"
#include "tests/segments/scanned.h"
#include "tests/segments/world.h"

namespace sluice::segments::test {
namespace {

std::vector<SegmentScan> scans_in(const MemoryDisk& disk) {
  std::vector<SegmentScan> scans;
  for (const std::string& name : disk.names()) {
    if (const auto epoch = parse_segment_name(name)) scans.push_back(Scanned(disk, *epoch).scan);
  }
  return scans;
}

Manifest manifest_of(const MemoryDisk& disk) { return manifest_in(small_options(), disk)->value(); }

/// Four chunks in the first segment. Each has the durable mark of the one before.
class KnownDamage : public testing::Test {
 protected:
  static constexpr std::size_t kInPayload = kChunkHeaderBytes + kBatchHeaderBytes + 50;

  KnownDamage() {
    for (int i = 0; i < 4; ++i) chunks_.push_back(stream_.append());
  }
  [[nodiscard]] Scanned first() { return {stream_.disk(), Epoch(1)}; }
  [[nodiscard]] SegmentScan masked() {
    Scanned segment = first();
    mask_payloads(stream_.options(), segment.bytes, highest_mark(segment.scan), segment.scan);
    return segment.scan;
  }
  void lose(std::size_t i) { stream_.zero(chunks_[i], 0, chunks_[i].size_bytes); }
  /// The last chunk of the stream with this scan of the first segment. Nothing: it is damaged.
  [[nodiscard]] std::optional<ChunkSeq> end_with(const SegmentScan& scan) {
    auto scans = scans_in(stream_.disk());
    *std::ranges::find(scans, scan.epoch, &SegmentScan::epoch) = scan;
    const auto verdict = judge(stream_.options(), scans, {}, manifest_of(stream_.disk()));
    return verdict ? std::optional(verdict->end.last_seq) : std::nullopt;
  }

  Stream stream_;
  std::vector<Stream::Chunk> chunks_;
};

TEST_F(KnownDamage, ADurableChunkWithADamagedPayloadStaysInTheStream) {
  EXPECT_FALSE(masked().damaged);
  stream_.flip(chunks_[2], kInPayload);
  EXPECT_EQ(end_with(first().scan), std::nullopt);
  EXPECT_EQ(end_with(masked()), chunks_[3].seq);
  EXPECT_TRUE(masked().damaged);
  EXPECT_FALSE(masked().dirty_end);
}

TEST_F(KnownDamage, ATornChunkAboveTheMarkIsNeverMasked) {
  stream_.flip(chunks_[3], kInPayload);
  EXPECT_EQ(end_with(masked()), chunks_[2].seq);
  EXPECT_FALSE(masked().damaged);
  stream_.flip(chunks_[1], kInPayload);
  EXPECT_EQ(end_with(masked()), chunks_[2].seq) << "nor together with a durable one";
  EXPECT_TRUE(masked().dirty_end);
}

TEST_F(KnownDamage, DamageInAHeaderIsNotMasked) {
  for (std::size_t at = 0; at < kChunkHeaderBytes + kBatchHeaderBytes; ++at) {
    stream_.flip(chunks_[1], at);
    EXPECT_EQ(end_with(masked()), std::nullopt) << at;
    stream_.flip(chunks_[1], at);
  }
}

TEST_F(KnownDamage, ASummaryStandsForItsChunksAndThoseOfTheFileFollow) {
  const Summary summary = first().summary(2, /*sealed=*/false).summary;
  EXPECT_TRUE(has_all_of(first().scan, summary));
  lose(1);
  EXPECT_FALSE(has_all_of(first().scan, summary));
  EXPECT_EQ(end_with(splice(summary, first().scan)), chunks_[3].seq);
  EXPECT_TRUE(splice(summary, first().scan).damaged);
  lose(2);
  EXPECT_EQ(end_with(splice(summary, first().scan)), std::nullopt) << "the summary lacks this one";
}

TEST_F(KnownDamage, AFinalSummaryBringsNoChunkBehindItBack) {
  const Summary summary = first().summary(3, /*sealed=*/true).summary;
  lose(0);
  EXPECT_EQ(end_with(splice(summary, first().scan)), chunks_[2].seq);
}

TEST_F(KnownDamage, AFileThatEndsBeforeItsSummaryMayHaveLostMore) {
  const Summary summary = first().summary(2, /*sealed=*/false).summary;
  for (std::size_t i = 1; i < chunks_.size(); ++i) lose(i);
  const SegmentScan scan = splice(summary, first().scan);
  EXPECT_TRUE(scan.open_end);
  EXPECT_EQ(end_with(scan), std::nullopt);
}

TEST_F(KnownDamage, TheLinkOfALaterSegmentClosesAnOpenEnd) {
  const Summary summary = first().summary(chunks_.size(), /*sealed=*/false).summary;
  stream_.restart();
  const Stream::Chunk later = stream_.append();
  ASSERT_GT(later.epoch, Epoch(1));
  lose(3);
  const SegmentScan scan = splice(summary, first().scan);
  EXPECT_TRUE(scan.open_end);
  EXPECT_EQ(end_with(scan), later.seq);
}

/// Plans and applies the salvage. Returns the last chunk that a start finds then.
ChunkSeq salvage(MemoryDisk& disk) {
  const Manifest found = manifest_of(disk);
  const Salvage plan = plan_salvage(small_options(), scans_in(disk), found);
  EXPECT_GT(plan.manifest.counter, found.counter);
  for (const Epoch epoch : plan.dropped) disk.unlink(segment_name(epoch));
  for (const std::uint64_t offset : plan.cut_offsets) {
    disk.write(disk.inode(segment_name(plan.last)), offset, MemoryDisk::Bytes(kBlockBytes));
  }
  auto verdict = judge(small_options(), scans_in(disk), {}, plan.manifest);
  if (!verdict) {
    ADD_FAILURE() << verdict.error().front().what;
    return {};
  }
  EXPECT_GE(verdict->end.last_epoch, found.last) << "no epoch is used again";
  Replay replay;
  replay.tolerate_breaks();
  for (const Verdict::Live& live : verdict->live) Scanned(disk, live.epoch).replay_from(0, replay);
  EXPECT_TRUE(replay.finish(*verdict));
  return verdict->end.last_seq;
}

TEST(Salvage, AllBeforeTheDamagedChunkStays) {
  Stream stream;
  std::vector<Stream::Chunk> chunks;
  for (int i = 0; i < 30; ++i) {
    if (i == 14) stream.restart();
    chunks.push_back(stream.append());
  }
  stream.mark();
  for (const Stream::Chunk& chunk : chunks) {
    MemoryDisk disk = stream.disk();
    disk.flip(chunk.file, chunk.offset, std::byte{1});
    ASSERT_FALSE(recover_directory(stream.options(), disk));
    EXPECT_EQ(salvage(disk), chunk.seq.prev());
  }
}

TEST(Salvage, AStreamOpensAfterDamageAtAnyPlace) {
  std::size_t damaged = 0, with_chunks = 0;
  const auto check = [&](MemoryDisk& disk) {
    if (judge(small_options(), scans_in(disk), {}, manifest_of(disk))) return;
    ++damaged;
    with_chunks += salvage(disk) != ChunkSeq{};
  };
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    World world(seed, {.keeps_one = seed % 2 == 0});
    for (int life = 0; life < 3; ++life) {
      if (life > 0) world.recover();
      world.act(150);
      world.lose_power(MemoryDisk::Fate::kRandom);
    }
    for (const SegmentScan& scan : scans_in(world.disk())) {
      for (std::uint64_t at = 0; at <= scan.file_bytes; at += kBlockBytes) {
        MemoryDisk disk = world.disk();
        at < scan.file_bytes ? disk.flip(scan.name, at + 8, std::byte{1}) : disk.unlink(scan.name);
        check(disk);
        if (HasFailure()) FAIL() << "seed " << seed << " " << scan.name << " at " << at;
      }
    }
  }
  EXPECT_GT(with_chunks, 200u);
  EXPECT_GT(damaged, with_chunks) << "of some streams nothing stays";
}

}  // namespace
}  // namespace sluice::segments::test
