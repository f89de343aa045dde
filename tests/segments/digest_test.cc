// Digests: their format, and which runs become a span. summary_test.cc compares the starts.
#include "segments/digest.h"

#include <gtest/gtest.h>

#include "segments/digest_builder.h"
#include "segments/names.h"
#include "segments/replay.h"
#include "tests/segments/samples.h"
#include "tests/wire/guarded.h"

namespace sluice::segments::test::digest_test {
namespace {

using sluice::test::Bytes;
using sluice::test::expect_guarded;
using sluice::test::from_hex;
using sluice::test::to_hex;

constexpr GroupId kGroup(7);
constexpr std::uint64_t kNow = 1'800'000'000'000'000'000, kHour = 3'600'000'000'000;

/// Ten entries from `first` on. The checksum of a batch is its last index, and so is its hour.
SummaryItem run_at(std::uint64_t first, RecordKind kind = RecordKind::kBatch,
                   std::uint32_t size_bytes = 800) {
  const std::uint64_t last = first + 9;
  return {first,
          2,
          first - 1,
          last,
          kNow + last * kHour,
          0,
          kGroup.value(),
          512,
          size_bytes,
          10,
          400,
          2,
          static_cast<std::uint8_t>(kind),
          0};
}

Summary summary_with(std::uint64_t epoch, std::vector<SummaryItem> items) {
  for (SummaryItem& item : items) item.mutate_seq(epoch);
  return {.epoch = Epoch(epoch),
          .sealed = true,
          .first_seq = ChunkSeq(epoch),
          .last_seq = ChunkSeq(epoch),
          .file_bytes = 4 * kBlockBytes,
          .end_offset = 2 * kBlockBytes,
          .items = std::move(items)};
}

/// A digest with one of these runs in each segment.
struct Made {
  explicit Made(const std::vector<SummaryItem>& runs) {
    DigestBuilder builder;
    for (std::size_t i = 0; i < runs.size(); ++i) builder.add(summary_with(i + 1, {runs[i]}));
    file = builder.build(small_options());
    digest = read_digest(file, small_options(), builder.last()).value();
    for (const auto& [group, span] : spans_of(digest)) spans.push_back(span);
    EXPECT_EQ(builder.full(), digest.table.full);
  }
  [[nodiscard]] const DigestSlot& slot() const { return *digest.table.find(kGroup); }
  [[nodiscard]] Bytes slot_content() const { return {file.begin() + slot().offset(), file.end()}; }
  [[nodiscard]] std::vector<GroupIndex::Run> runs() const {
    return read_span(slot_content(), slot(), spans.at(0)).value();
  }

  Bytes file;
  Digest digest;
  std::vector<GroupIndex::Entry> spans;
};

TEST(Digest, GoldenBytes) {
  EXPECT_EQ(to_hex(Made({run_at(1), run_at(11)}).file), to_hex(from_hex(R"(
53 4c 55 47 01 00 00 00  2a fb 16 c8 d8 6e 8e f4
d8 01 00 00 02 00 00 00  01 00 00 00 00 00 00 00
07 00 00 00 d8 01 00 00  02 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
20 03 00 00 00 00 00 00  01 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  00 40 ea 7a 34 03 fb 18
53 4c 55 58 01 01 00 00  7a 67 cd 2f 61 ff c3 e6
88 77 66 55 44 33 22 11  00 ff ee dd cc bb aa 99
01 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 40 00 00 00 00 00 00
00 20 00 00 00 00 00 00  03 00 00 00 01 00 00 00
00 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
14 00 00 00 00 00 00 00  00 80 20 62 f2 23 fb 18
01 00 00 00 00 00 00 00  07 00 00 00 00 00 00 00
40 06 00 00 14 00 00 00  90 01 00 00 02 00 01 00
02 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
20 03 00 00 00 00 00 00  00 00 00 00 00 00 00 00
53 4c 55 58 01 01 00 00  40 60 c2 52 2d 37 0e 82
88 77 66 55 44 33 22 11  00 ff ee dd cc bb aa 99
02 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 40 00 00 00 00 00 00
00 20 00 00 00 00 00 00  03 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  f5 9a d7 27 fe 12 05 fc
01 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  0a 00 00 00 00 00 00 00
00 40 ea 7a 34 03 fb 18  01 00 00 00 00 00 00 00
07 00 00 00 00 02 00 00  20 03 00 00 0a 00 00 00
90 01 00 00 02 00 01 00  0b 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  0a 00 00 00 00 00 00 00
14 00 00 00 00 00 00 00  00 80 20 62 f2 23 fb 18
02 00 00 00 00 00 00 00  07 00 00 00 00 02 00 00
20 03 00 00 0a 00 00 00  90 01 00 00 02 00 01 00
)")));
}

TEST(Digest, ItsNameIsThatOfItsLastSegment) {
  EXPECT_EQ(digest_name(Epoch(42)), "000000000000002a.digest");
  EXPECT_EQ(parse_digest_name(digest_name(Epoch(42))), Epoch(42));
  EXPECT_FALSE(parse_digest_name(summary_name(Epoch(42))));
  const Made made({run_at(1), run_at(11)});
  EXPECT_EQ(read_digest(made.file, small_options(), Epoch(3)).error(), Errc::kDamaged);
}

TEST(Digest, EachByteAndLengthIsGuarded) {
  const Made made({run_at(1), run_at(11)});
  expect_guarded(made.file, digest_front_bytes(made.file), [](const Bytes& file) {
    return read_digest(file, small_options(), Epoch(2)).has_value();
  });
  expect_guarded(made.slot_content(), slot_bytes(made.slot()), [&](const Bytes& bytes) {
    return read_span(bytes, made.slot(), made.spans.at(0)).has_value();
  });
}

TEST(Digest, OneOfAnotherDirectoryIsRefused) {
  Options options = small_options();
  options.directory.low = 1;
  EXPECT_EQ(read_digest(Made({run_at(1)}).file, options, Epoch(1)).error(), Errc::kWrongIdentity);
}

TEST(Digest, TheRunsOfAnotherSpanAreRefused) {
  const Made made({run_at(1), run_at(11), run_at(21)});
  std::vector<GroupIndex::Entry> others(7, made.spans.at(0));
  ++others[0].header_checksum;
  ++others[1].entry_count;
  ++others[2].folded;
  --others[3].folded;
  others[4].location.size_bytes += 8;
  others[5].moved = true;
  --others[6].location.offset;
  for (const auto& other : others) {
    EXPECT_EQ(read_span(made.slot_content(), made.slot(), other).error(), Errc::kBadContent);
  }
}

TEST(Digest, TheSizeOfASpanFitsIntoItsEntry) {
  std::vector<SummaryItem> runs;
  for (std::uint64_t i = 0; i < 6; ++i)
    runs.push_back(run_at(1 + 10 * i, RecordKind::kBatch, 1'000'000'000));
  const Made made(runs);
  ASSERT_EQ(made.spans.size(), 3u);
  for (const auto& span : made.spans) EXPECT_EQ(span.location.size_bytes, 2'000'000'000u);
}

TEST(Digest, ItIsFullWithTheRunsOfOneSpan) {
  std::vector<SummaryItem> runs;
  for (std::uint64_t i = 0; i < kRunBatchesMax + 2; ++i) runs.push_back(run_at(1 + 10 * i));
  const Made made(runs);
  EXPECT_TRUE(made.digest.table.full);
  ASSERT_EQ(made.spans.size(), 2u);
  EXPECT_EQ(made.spans[0].folded, kRunBatchesMax);
  EXPECT_FALSE(Made({run_at(1), run_at(11)}).digest.table.full);
}

TEST(Digest, AMovedRunJoinsNoSpanBeforeTheRunThatAppendedIt) {
  constexpr RecordKind kMoved = RecordKind::kMoved;
  EXPECT_EQ(Made({run_at(1, kMoved), run_at(21), run_at(11, kMoved)}).spans.size(), 1u);
  EXPECT_EQ(Made({run_at(1, kMoved), run_at(11), run_at(11, kMoved)}).spans.size(), 0u);
}

TEST(Digest, AnAppendedRunJoinsNoSpanBeforeAMovedRunThatItCuts) {
  constexpr RecordKind kMoved = RecordKind::kMoved;
  EXPECT_EQ(Made({run_at(1), run_at(1, kMoved), run_at(11)}).spans.size(), 1u);
  EXPECT_EQ(Made({run_at(1), run_at(12, kMoved), run_at(11)}).spans.size(), 0u);
}

TEST(Digest, ASpanGrowsWhenItsDigestIsJoinedWithLaterSegments) {
  const Made shorter({run_at(1), run_at(11)}), joined({run_at(1), run_at(11), run_at(21)});
  GroupIndex index;
  index.append(shorter.spans.at(0), kNow);
  index.append(joined.runs().back().entry, kNow);
  ASSERT_TRUE(index.fold(joined.spans.at(0), joined.runs()));
  EXPECT_EQ(index.batch_count(), 1u);
  EXPECT_EQ(index.batch(0).last_epoch(), Epoch(3));
}

TEST(Digest, ASpanDoesNotHideThatABatchHasMoved) {
  const Made made({run_at(1), run_at(11)});
  GroupIndex::Entry rewritten = made.runs()[1].entry;
  rewritten.moved = true;
  GroupIndex index;
  index.append(made.runs()[0].entry, kNow);
  index.append(rewritten, kNow);
  EXPECT_FALSE(index.fold(made.spans.at(0), made.runs()));
}

TEST(Digest, AnUnfoldedSpanTellsTheTimesOfItsRuns) {
  const Made made({run_at(1), run_at(11), run_at(21)});
  const std::uint64_t now_ns = kNow + 100 * kHour;
  GroupIndex index;
  index.append(made.spans.at(0), kNow + 30 * kHour);
  EXPECT_EQ(index.times().end_of_older(kNow + 25 * kHour, now_ns), Index{});
  index.unfold(0, made.runs());
  EXPECT_EQ(index.times().end_of_older(kNow + 15 * kHour, now_ns), Index(11));
  EXPECT_EQ(index.times().end_of_older(kNow + 25 * kHour, now_ns), Index(21));
}

TEST(Digest, AfterAStartTheFirstEntryOfASpanExpiresInTime) {
  const Made made({run_at(1), run_at(11), run_at(21)});
  Replay replay;
  replay.add(made.digest);
  Verdict verdict;
  for (std::uint64_t i = 1; i <= 3; ++i) {
    verdict.live.push_back({Epoch(i), ChunkSeq(i), ChunkSeq(i)});
    verdict.end.segments.push_back({.epoch = Epoch(i)});
  }
  const GroupIndex index = replay.finish(verdict).value().at(kGroup).index;
  EXPECT_EQ(index.batch_count(), 1u);
  EXPECT_EQ(index.times().end_of_older(kNow + 9 * kHour, kNow + 100 * kHour), Index{});
  EXPECT_EQ(index.times().end_of_older(kNow + 11 * kHour, kNow + 100 * kHour), Index(2));
}

TEST(Digest, ASpanIsNotFoldedOverARunThatLiesElsewhereOrIsTrimmed) {
  const Made made({run_at(1), run_at(11)});
  const auto runs = made.runs();
  GroupIndex::Entry elsewhere = runs[1].entry;
  elsewhere.location.offset += 8;
  GroupIndex moved, trimmed;
  moved.append(runs[0].entry, kNow);
  moved.append(elsewhere, kNow);
  EXPECT_FALSE(moved.fold(made.spans.at(0), runs));
  for (const GroupIndex::Run& run : runs) trimmed.append(run.entry, kNow);
  trimmed.trim_to(Index(11), [](const auto&) {});
  EXPECT_FALSE(trimmed.fold(made.spans.at(0), runs));
}

}  // namespace
}  // namespace sluice::segments::test::digest_test
