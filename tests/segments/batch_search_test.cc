// What is found in a segment whose chunks are damaged: the batches of a run (batch_search.h), a log
// with gaps (replay.h), and the rest of a log after a cut (leftovers.h).
#include "segments/batch_search.h"

#include <gtest/gtest.h>

#include "segments/known_damage.h"
#include "segments/leftovers.h"
#include "segments/number_file.h"
#include "tests/segments/scanned.h"

namespace sluice::segments::test {
namespace {

using Entry = GroupIndex::Entry;
using Ranges = std::vector<IndexRange>;

constexpr GroupId kSearched{7};

/// The first segment has a run of five batches, each with one entry and in a chunk of its own.
class DamagedRun : public testing::Test {
 protected:
  DamagedRun() {
    for (int i = 0; i < 5; ++i) chunks_.push_back(stream_.append());
    summary_ = Scanned(stream_.disk(), Epoch(1)).summary(5, /*sealed=*/true).summary;
    run_ = folded_entry(Epoch(1), summary_.items.at(0));
  }
  void damage_chunk_header(std::uint64_t index) { stream_.flip(chunks_[index - 1], 40); }
  void damage_batch_header(std::uint64_t index) {
    stream_.flip(chunks_[index - 1], kChunkHeaderBytes + 40);
  }
  [[nodiscard]] std::uint64_t checksum_of(std::uint64_t index) {
    return stream_.index().find(Index(index))->header_checksum;
  }
  [[nodiscard]] std::vector<Entry> search() {
    const Scanned segment(stream_.disk(), Epoch(1));
    BatchSearch found(ChunkSeq(1), segment.scan.end_offset);
    find_batches(stream_.options(), segment.bytes, 0,
                 [&](const FoundBatch& batch) { found.add(batch); });
    return found.parts_of(run_, kSearched, 0).entries;
  }
  [[nodiscard]] static Ranges gaps_among(const std::vector<Entry>& parts) {
    Ranges gaps;
    for (const Entry& part : parts) {
      if (part.is_gap()) gaps.push_back({part.first_index, part.last_index()});
    }
    return gaps;
  }

  Stream stream_;
  std::vector<Stream::Chunk> chunks_;
  Summary summary_;
  Entry run_;
};

TEST_F(DamagedRun, DamagedChunkHeadersCostNoBatch) {
  damage_chunk_header(1);
  damage_chunk_header(4);
  const std::vector<Entry> parts = search();
  ASSERT_EQ(parts.size(), 5u);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    EXPECT_EQ(parts[i].location.offset, stream_.index().batch(i).location.offset);
    EXPECT_EQ(parts[i].header_checksum, checksum_of(i + 1));
  }
}

TEST_F(DamagedRun, ABatchWithoutItsHeaderIsAGapWithAKnownChecksum) {
  for (std::uint64_t index = 1; index <= 5; ++index) {
    damage_batch_header(index);
    const std::vector<Entry> parts = search();
    EXPECT_EQ(gaps_among(parts), (Ranges{{Index(index), Index(index)}}));
    EXPECT_EQ(parts.at(index - 1).header_checksum, checksum_of(index));
    damage_batch_header(index);
  }
}

TEST_F(DamagedRun, OnlyVerifiedChunksContinueTheChainForwards) {
  damage_chunk_header(2);
  damage_batch_header(4);
  EXPECT_EQ(gaps_among(search()), (Ranges{{Index(2), Index(4)}}));
}

/// A start that has only the front of the summary, and then the records of a later segment.
class ReplayedGap : public DamagedRun {
 protected:
  ReplayedGap() { replay_.add(summary_); }

  void add(RecordKind kind, std::span<const std::byte> bytes) {
    replay_.add(Record{kind,
                       kSearched,
                       {ChunkSeq(6), Epoch(2), 8192, static_cast<std::uint32_t>(bytes.size())},
                       bytes});
  }
  void move(std::uint64_t index) {
    const Location& at = stream_.index().find(Index(index))->location;
    add(RecordKind::kMoved, Scanned(stream_.disk(), Epoch(1)).bytes.at(at.offset, at.size_bytes));
  }
  [[nodiscard]] std::vector<Entry> finish() {
    Verdict verdict{
        .live = {{Epoch(1), ChunkSeq(1), ChunkSeq(5)}, {Epoch(2), ChunkSeq(6), ChunkSeq(6)}},
        .end = {.segments = {{.epoch = Epoch(1)}, {.epoch = Epoch(2)}}}};
    const auto groups = replay_.finish(verdict);
    std::vector<Entry> entries;
    for (std::size_t i = 0; groups && i < groups->at(kSearched).index.batch_count(); ++i) {
      entries.push_back(groups->at(kSearched).index.batch(i));
    }
    return entries;
  }

  Replay replay_{[](const Entry&) -> Result<RunBatches> { return fail(Errc::kBadChecksum); }};
};

TEST_F(ReplayedGap, ATrimAndMovesDivideIt) {
  const TrimRecord trim(1, 2, checksum_of(1));
  add(RecordKind::kTrim, std::as_bytes(std::span(&trim, 1)));
  move(4);
  const std::vector<Entry> log = finish();
  ASSERT_EQ(gaps_among(log), (Ranges{{Index(2), Index(3)}, {Index(5), Index(5)}}));
  EXPECT_EQ(log.front().header_checksum, checksum_of(3));
  EXPECT_EQ(log.back().header_checksum, checksum_of(5));
}

TEST_F(ReplayedGap, ANewLeadersBatchShortensIt) {
  const SealedBatch newer({.group = kSearched,
                           .term = Term(3),
                           .first_index = Index(4),
                           .previous_checksum = checksum_of(3),
                           .entries = {"newer"}},
                          stream_.options());
  add(RecordKind::kBatch, newer.view().bytes());
  const std::vector<Entry> log = finish();
  ASSERT_EQ(gaps_among(log), (Ranges{{Index(1), Index(3)}}));
  EXPECT_EQ(log.back().term, Term(3));
}

/// A cut has left the first batch in the log.
class LeftAfterACut : public DamagedRun {
 protected:
  LeftAfterACut() { kept_.append(stream_.index().batch(0), 0); }

  [[nodiscard]] Continuation plan(Holes holes) {
    Leftovers left;
    for (const std::string& name : stream_.disk().names()) {
      const auto epoch = parse_segment_name(name);
      if (epoch) left.add(stream_.options(), Scanned(stream_.disk(), *epoch).bytes);
    }
    return continue_log(kept_, kept_term_, left.logs[kSearched], holes,
                        [&](Index index) { return kept_.find(index)->header_checksum; });
  }
  [[nodiscard]] static std::vector<std::uint64_t> indexes_of(const Continuation& plan) {
    std::vector<std::uint64_t> indexes;
    for (const LeftBatch& batch : plan.batches) indexes.push_back(batch.entry.first_index.value());
    return indexes;
  }

  GroupIndex kept_;
  Term kept_term_{1};
};

TEST_F(LeftAfterACut, TheChainLeadsThroughDamagedChunksAndPayloads) {
  stream_.mark();
  damage_chunk_header(2);
  stream_.flip(chunks_[2], kChunkHeaderBytes + kBatchHeaderBytes + 10);
  damage_chunk_header(5);
  const Continuation found = plan(Holes::kEndTheLog);
  ASSERT_EQ(indexes_of(found), (std::vector<std::uint64_t>{2, 3, 4, 5}));
  EXPECT_FALSE(found.batches[1].intact);
  EXPECT_FALSE(found.start || found.dropped);
}

TEST_F(LeftAfterACut, TheLastChunkCountsOnlyIfItsHeaderHasTheEpochOfTheFile) {
  damage_chunk_header(5);
  EXPECT_EQ(indexes_of(plan(Holes::kEndTheLog)), (std::vector<std::uint64_t>{2, 3, 4, 5}));
  stream_.flip(chunks_[4], 32);  // as in a recycled file
  EXPECT_EQ(indexes_of(plan(Holes::kEndTheLog)), (std::vector<std::uint64_t>{2, 3, 4}));
}

TEST_F(LeftAfterACut, AHoleEndsTheLogOrIsSkipped) {
  damage_batch_header(3);
  const Continuation ended = plan(Holes::kEndTheLog), skipped = plan(Holes::kAreSkipped);
  EXPECT_EQ(indexes_of(ended), (std::vector<std::uint64_t>{2}));
  EXPECT_EQ(ended.dropped, (IndexRange{Index(3), Index(5)}));
  EXPECT_EQ(indexes_of(skipped), (std::vector<std::uint64_t>{2, 4, 5}));
  EXPECT_EQ(skipped.lost, (Ranges{{Index(3), Index(3)}}));
}

TEST_F(LeftAfterACut, AHoleBeforeATrimCostsNothing) {
  const TrimPoint start{Index(3), Term(2), checksum_of(3)};
  stream_.trim(3);
  damage_batch_header(2);
  const Continuation found = plan(Holes::kEndTheLog);
  EXPECT_EQ(found.start, start);
  EXPECT_EQ(indexes_of(found), (std::vector<std::uint64_t>{4, 5}));
  EXPECT_TRUE(found.lost.empty() && !found.dropped);
}

TEST_F(LeftAfterACut, BatchesThatALaterLeaderHasReplacedDoNotReturn) {
  Entry newer = stream_.index().batch(1);
  newer.term = Term(3);
  ++newer.header_checksum;
  kept_.append(newer, 0);
  EXPECT_TRUE(plan(Holes::kAreSkipped).batches.empty());
}

TEST_F(LeftAfterACut, TheyReplaceOlderBatchesThatTheCutHasBroughtBack) {
  kept_ = GroupIndex();
  Entry older = stream_.index().batch(0);
  older.term = Term(1);
  ++older.header_checksum;
  kept_.append(older, 0);
  EXPECT_EQ(indexes_of(plan(Holes::kEndTheLog)), (std::vector<std::uint64_t>{1, 2, 3, 4, 5}));
}

TEST_F(LeftAfterACut, TheyDoNotReplaceOlderBatchesThatALaterLeaderHasSentSince) {
  kept_ = GroupIndex();
  Entry older = stream_.index().batch(0);
  older.term = Term(1);
  older.location.epoch = Epoch(9);
  ++older.header_checksum;
  kept_.append(older, 0);
  EXPECT_EQ(plan(Holes::kEndTheLog).replaced, (IndexRange{Index(1), Index(1)})) << "it has moved";
  kept_term_ = Term(3);
  const Continuation found = plan(Holes::kEndTheLog);
  EXPECT_TRUE(found.batches.empty());
  EXPECT_EQ(found.dropped, (IndexRange{Index(1), Index(5)}));
}

TEST_F(LeftAfterACut, TheyReplaceBatchesOfALaterTermThatWereWrittenBeforeThem) {
  kept_ = GroupIndex();
  Entry stale = stream_.index().batch(0);
  stale.term = kept_term_ = Term(3);
  stale.location.offset = 8;
  ++stale.header_checksum;
  kept_.append(stale, 0);
  EXPECT_EQ(indexes_of(plan(Holes::kEndTheLog)), (std::vector<std::uint64_t>{1, 2, 3, 4, 5}));

  Entry sent{Index(2), 77, Term(4), {ChunkSeq(9), Epoch(9), 8192, 128}, 1};
  kept_term_ = sent.term;
  kept_.append(sent, 0);
  EXPECT_TRUE(plan(Holes::kEndTheLog).batches.empty()) << "a leader has gone on from there";
}

TEST(Leftovers, ABatchThatItsSuccessorDoesNotNameIsLost) {
  LeftLog left;
  for (std::uint64_t i = 1; i <= 3; ++i) {
    left.batches[Index(i)] = {.entry = {Index(i), i, Term(i == 3 ? 2 : 1), {}, 1},
                              .previous_checksum = i == 3 ? 77 : i - 1};
  }
  const Continuation plan = continue_log(GroupIndex(), Term{}, left, Holes::kAreSkipped, {});
  ASSERT_EQ(plan.batches.size(), 2u);
  EXPECT_EQ(plan.lost, (Ranges{{Index(2), Index(2)}}));
  EXPECT_EQ(plan.doubtful, Index(1));
}

TEST(NumberFile, EachChangeOfAFileIsNoticed) {
  const CleanStop stop{Epoch(3), Epoch(5), ChunkSeq(77)};
  const std::vector<PeerDirectory> peers{{NodeId(2), {8, 9}, 2}, {NodeId(4), {1, 2}, 1}};
  const Options options = small_options();
  auto stop_file = write_clean_stop(options, stop), peers_file = write_peers(options, peers);
  EXPECT_EQ(read_clean_stop(stop_file, options), stop);
  EXPECT_EQ(read_peers(peers_file, options), peers);
  EXPECT_TRUE(read_peers(stop_file, options).empty());
  Options other = options;
  other.shard = ShardId(options.shard.value() + 1);
  EXPECT_FALSE(read_clean_stop(stop_file, other));
  for (std::size_t at = 0; at < peers_file.size(); ++at) {
    EXPECT_TRUE(read_peers(std::span(peers_file).first(at), options).empty()) << at;
    peers_file[at] ^= std::byte{1};
    EXPECT_TRUE(read_peers(peers_file, options).empty()) << at;
    peers_file[at] ^= std::byte{1};
  }
}

}  // namespace
}  // namespace sluice::segments::test
