// Summaries: their format, and that a start finds the same with them, and with their digests, as
// with the records.
#include "segments/summary.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "segments/known_damage.h"
#include "segments/names.h"
#include "tests/segments/digested.h"
#include "tests/segments/scanned.h"
#include "tests/segments/world.h"
#include "tests/wire/guarded.h"

namespace sluice::segments::test {
namespace {

using sluice::test::Bytes;
using sluice::test::expect_guarded;
using sluice::test::from_hex;
using sluice::test::to_hex;

/// Writes any records into a stream. Nothing is released, so all segments stay.
class Scribe {
 public:
  [[nodiscard]] SegmentLog& log() {
    if (stream_.log().chunk_open() && !stream_.log().fits(kRoomBytes)) close();
    return log_with_chunk();
  }
  void close() {
    const ChunkWrite chunk = log_with_chunk().close_chunk();
    stream_.write(segment_name(chunk.epoch), chunk.offset, chunk.bytes);
    stream_.log().on_written(chunk.seq);
    stream_.log().on_durable(chunk.seq);
    stream_.run_steps();
  }
  [[nodiscard]] MemoryDisk& disk() { return stream_.disk(); }

 private:
  static constexpr std::size_t kRoomBytes = 2048;

  SegmentLog& log_with_chunk() {
    if (!stream_.log().chunk_open()) SLUICE_CHECK(stream_.log().open_chunk(buffer_.span()));
    return stream_.log();
  }

  Stream stream_;
  DirtyBuffer buffer_{small_options().chunk_bytes_max};
};

// --- the format ----------------------------------------------------------------------------------

class SummaryFormat : public testing::Test {
 protected:
  /// Two chunks: a vote and three batches. The second batch continues its producer's sequence.
  SummaryFormat() {
    std::uint64_t previous = 0;
    const auto append = [&](std::uint64_t index, std::uint64_t producer, std::uint64_t sequence) {
      const SealedBatch batch({.group = GroupId(7),
                               .term = Term(2),
                               .first_index = Index(index),
                               .previous_checksum = previous,
                               .entries = {"a", "b"},
                               .producer = ProducerId(producer),
                               .first_sequence = Sequence(sequence)});
      previous = batch.view().header_checksum();
      places_.push_back(scribe_.log().append_batch(batch.view()).value().location);
    };
    EXPECT_TRUE(scribe_.log().append_hard_state(GroupId(7), Term(2), NodeId(3)));
    append(1, 5, 100);
    append(3, 5, 102);
    scribe_.close();
    append(5, 6, 1);
    scribe_.close();
    file_ = Scanned(scribe_.disk(), Epoch(1)).summary(2, /*sealed=*/true).file;
  }
  [[nodiscard]] static Result<Summary> read(const Bytes& file) {
    return read_summary(file, small_options(), Epoch(1));
  }
  [[nodiscard]] GroupIndex::Entry run() const {
    return folded_entry(Epoch(1), read(file_).value().items.back());
  }
  [[nodiscard]] Bytes run_bytes() const {
    return {file_.begin() + run().location.offset, file_.end()};
  }

  Scribe scribe_;
  std::vector<Location> places_;
  Bytes file_;
};

TEST_F(SummaryFormat, GoldenBytes) {
  EXPECT_EQ(to_hex(file_), to_hex(from_hex(R"(
53 4c 55 58 01 01 00 00  4c d7 dd f5 c2 ac 25 41
88 77 66 55 44 33 22 11  00 ff ee dd cc bb aa 99
01 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
fa 6a 7f 0a d4 8c 2a 72  01 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  00 c0 00 00 00 00 00 00
00 30 00 00 00 00 00 00  03 00 00 00 02 00 00 00
10 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  07 00 00 00 60 10 00 00
10 00 00 00 00 00 00 00  00 00 00 00 00 00 02 00
01 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  71 53 b4 28 76 53 d3 6a
00 00 2a 36 fe 9c 97 17  01 00 00 00 00 00 00 00
07 00 00 00 28 01 00 00  50 01 00 00 06 00 00 00
70 00 00 00 03 00 01 01  02 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00  00 82 46 a3 cf d4 fc 65
2c 00 00 00 00 00 00 00  ef c4 74 ef a9 67 5c 72
8e 04 0e 01 05 05 00 64  34 7a d8 c7 d5 54 4a 90
00 0e 00 04 71 53 b4 28  76 53 d3 6a e2 03 0e 01
05 06 00 01 00 00 00 00
)")));
}

TEST_F(SummaryFormat, TheFrontIsReadAloneAndWrittenTheSame) {
  const Bytes front = sluice::test::first(file_, summary_front_bytes(file_));
  const Summary summary = read(front).value();
  EXPECT_TRUE(summary.sealed);
  EXPECT_EQ(summary.last_seq, ChunkSeq(2));
  EXPECT_EQ(summary.end_offset, 3 * kBlockBytes);
  Bytes again(summary.front_bytes());
  write_summary_front(again, small_options(), summary);
  EXPECT_EQ(again, front);
  EXPECT_EQ(summary_front_bytes(Bytes(kSummaryHeaderBytes)), 0u);
}

TEST_F(SummaryFormat, ARunHasThePlacesAndProducersOfItsBatches) {
  const RunBatches batches = read_run(run_bytes(), run()).value();
  ASSERT_EQ(batches.entries.size(), places_.size());
  const std::uint64_t producers[] = {5, 5, 6}, sequences[] = {100, 102, 1};
  for (std::size_t i = 0; i < places_.size(); ++i) {
    EXPECT_EQ(batches.entries[i].first_index, Index(1 + 2 * i));
    EXPECT_EQ(fields_of(batches.entries[i].location), fields_of(places_[i]));
    EXPECT_EQ(batches.facts[i].producer, ProducerId(producers[i]));
    EXPECT_EQ(batches.facts[i].first_sequence, Sequence(sequences[i]));
  }
}

TEST(SummaryRuns, ATimeThatStepsBackEndsNoRunAndHidesNoLaterTime) {
  constexpr std::uint64_t kStartNs = 1'800'000'000'000'000'000, kMinuteNs = 60'000'000'000;
  Scribe scribe;
  Index index(1);
  std::uint64_t previous = 0;
  for (const std::uint64_t minutes : {0u, 9u, 1u}) {
    const SealedBatch batch({.group = GroupId(7), .term = Term(2), .first_index = index});
    Bytes bytes(batch.view().bytes().begin(), batch.view().bytes().end());
    seal_batch(bytes, {Term(2), index, previous, kStartNs + minutes * kMinuteNs});
    ASSERT_TRUE(scribe.log().append_batch(BatchView::trusted(bytes)));
    previous = BatchView::trusted(bytes).header_checksum();
    index = index.next();
  }
  scribe.close();
  const auto items = Scanned(scribe.disk(), Epoch(1)).summary(1, /*sealed=*/true).summary.items;
  ASSERT_EQ(items.size(), 1u);
  EXPECT_EQ(items.front().stamp_ns(), kStartNs + 9 * kMinuteNs);
}

TEST_F(SummaryFormat, EachByteAndLengthIsGuarded) {
  expect_guarded(file_, summary_front_bytes(file_),
                 [](const Bytes& file) { return read(file).has_value(); });
  constexpr std::size_t kRunHeaderBytes = 16, kSizeAt = 8;
  const Bytes bytes = run_bytes();
  expect_guarded(bytes, kRunHeaderBytes + std::to_integer<std::size_t>(bytes[kSizeAt]),
                 [&](const Bytes& other) { return read_run(other, run()).has_value(); });
}

TEST_F(SummaryFormat, OneOfAnotherSegmentOrDirectoryIsRefused) {
  Options options = small_options();
  EXPECT_EQ(read_summary(file_, options, Epoch(2)).error(), Errc::kDamaged);
  options.shard = ShardId(4);
  EXPECT_EQ(read_summary(file_, options, Epoch(1)).error(), Errc::kWrongIdentity);
  options = small_options();
  options.directory.low = 1;
  EXPECT_EQ(read_summary(file_, options, Epoch(1)).error(), Errc::kWrongIdentity);
}

TEST_F(SummaryFormat, TheBatchesOfAnotherRunAreRefused) {
  std::vector<GroupIndex::Entry> others(5, run());
  ++others[0].header_checksum;
  ++others[1].entry_count;
  ++others[2].folded;
  --others[3].folded;
  others[4].location.size_bytes += 8;
  for (const auto& other : others)
    EXPECT_EQ(read_run(run_bytes(), other).error(), Errc::kBadContent);
}

TEST_F(SummaryFormat, SummariesOnTheWayDoNotChangeTheFinalOne) {
  Scanned segment(scribe_.disk(), Epoch(1));
  SummaryBuilder builder(Epoch(1), segment.scan.base, segment.scan.file_bytes);
  for (std::size_t i = 0; i < segment.scan.run_count; ++i) {
    builder.add(segment.chunk_bytes(i));
    EXPECT_EQ(builder.build(small_options(), false).file, segment.summary(i + 1, false).file);
  }
  EXPECT_EQ(builder.build(small_options(), true).file, file_);
}

// --- a start -------------------------------------------------------------------------------------

/// Everything that a start hands on.
std::string describe_start(Recovered found) {
  for (auto& [id, group] : found.groups) {
    for (BatchFacts& facts : group.batches) {
      if (facts.producer == kNoProducer) facts.first_sequence = {};  // it means nothing then
    }
  }
  std::string out = describe(found.groups) + describe(found.peers);
  const auto line = [&](const char* name, std::initializer_list<std::uint64_t> numbers) {
    out += name;
    for (const std::uint64_t number : numbers) out += " " + std::to_string(number);
    out += "\n";
  };
  for (const auto& [id, group] : found.groups) {
    line("group",
         {id.value(), group.oldest_cut.value(), group.largest_bytes, group.index.size_bytes()});
    for (const auto& [index, bytes] : group.others)
      line(" other", {index.value(), checksum(bytes)});
  }
  const StreamEnd& end = found.verdict.end;
  line("end", {end.last_seq.value(), end.last_chunk_checksum, end.oldest_epoch.value()});
  for (const SegmentInfo& s : end.segments) {
    line("segment", {s.epoch.value(), s.first_seq.value(), s.last_seq.value(), s.previous_checksum,
                     s.last_checksum, s.stands_to.value(), s.cut_from.value()});
    line(" live", {s.live_batches, s.live_others, s.live_bytes, s.padding_bytes});
  }
  return out;
}

class StartFromSummaries : public testing::Test {
 protected:
  /// With final summaries of all segments, and with mixtures of all forms.
  void compare(const MemoryDisk& disk, Random& random) {
    const auto expected = recover_directory(small_options(), disk);
    ASSERT_TRUE(expected) << expected.error().front().what;
    const std::string text = describe_start(*expected);
    for (const bool mixed : {false, true, true}) {
      Replay replay([this](const GroupIndex::Entry& run) {
        ++unfolded_by_replay_;
        return batches_of(run);
      });
      std::vector<SegmentScan> scans;
      files_.clear();
      for (const std::string& name : disk.names()) {
        const auto epoch = parse_segment_name(name);
        if (!epoch) continue;
        Scanned segment(disk, *epoch);
        const Form form = mixed ? static_cast<Form>(random.below(3)) : Form::kFinal;
        scans.push_back(
            add(segment, live_count(segment.scan, expected->verdict), form, random, replay));
      }
      auto verdict = judge(small_options(), scans, {}, *manifest_in(small_options(), disk));
      ASSERT_TRUE(verdict) << verdict.error().front().what;
      const std::size_t before = unfolded_by_replay_;
      auto groups = replay.finish(*verdict);
      ASSERT_TRUE(groups) << groups.error().front().what;
      if (!mixed) runs_split_ += unfolded_by_replay_ - before;
      for (auto& [id, group] : *groups) unfold_all(group);
      ASSERT_EQ(describe_start({std::move(*verdict), std::move(*groups), replay.peers()}), text);
    }
    compare_digests(disk, *expected, random);
  }

  std::size_t runs_kept_ = 0;   // of several batches, folded after the start
  std::size_t runs_split_ = 0;  // by a cut, a trim or a move
  std::size_t dead_spans_ = 0, live_spans_ = 0, moved_spans_ = 0;

 private:
  enum class Form : std::uint8_t { kRecords, kPartial, kFinal };

  void compare_digests(const MemoryDisk& disk, const Recovered& expected, Random& random) {
    Digested digested;
    Replay replay([this](const GroupIndex::Entry& run) { return batches_of(run); },
                  [&](GroupId id, const auto& span) { return digested.runs_of(id, span); });
    std::vector<SegmentScan> scans;
    std::map<Epoch, Summary> summaries;
    for (const std::string& name : disk.names()) {
      const auto epoch = parse_segment_name(name);
      if (!epoch) continue;
      Scanned segment(disk, *epoch);
      const std::size_t count = live_count(segment.scan, expected.verdict);
      if (count == 0) {
        scans.push_back(add(segment, 0, Form::kRecords, random, replay));
        continue;
      }
      auto built = segment.summary(count, /*sealed=*/true);
      files_[*epoch] = std::move(built.file);
      scans.push_back(scan_of(built.summary));
      summaries.emplace(*epoch, std::move(built.summary));
    }
    std::vector<Summary> next;
    for (const auto& [epoch, summary] : summaries) {
      next.push_back(summary);
      if (epoch != summaries.rbegin()->first && !random.one_in(4)) continue;
      replay.add(digested.add(std::exchange(next, {})));
    }
    auto verdict = judge(small_options(), scans, {}, *manifest_in(small_options(), disk));
    ASSERT_TRUE(verdict) << verdict.error().front().what;
    auto groups = replay.finish(*verdict);
    ASSERT_TRUE(groups) << groups.error().front().what;
    digested.settle(*verdict, *groups);
    for (auto& [id, group] : *groups) unfold_all(group);
    ASSERT_EQ(describe_start({std::move(*verdict), std::move(*groups), replay.peers()}),
              describe_start(expected));
    dead_spans_ += digested.dead_spans;
    live_spans_ += digested.live_spans;
    moved_spans_ += digested.moved_spans;
  }

  /// The chunks that a summary may have. A stub gets none.
  static std::size_t live_count(const SegmentScan& scan, const Verdict& verdict) {
    const auto live = std::ranges::find(verdict.live, scan.epoch, &Verdict::Live::epoch);
    if (live == verdict.live.end() || live->first > live->last || scan.stands_to != Epoch{})
      return 0;
    return live->last - live->first + 1;
  }

  SegmentScan add(Scanned& segment, std::size_t count, Form form, Random& random, Replay& replay) {
    if (form == Form::kRecords || count == 0) {
      segment.replay_from(0, replay);
      return segment.scan;
    }
    if (form == Form::kPartial) count = 1 + random.below(count);
    const Epoch epoch = segment.scan.epoch;
    files_[epoch] = segment.summary(count, form == Form::kFinal).file;
    const Summary summary = read_summary(files_[epoch], small_options(), epoch).value();
    EXPECT_TRUE(has_all_of(segment.scan, summary));
    replay.add(summary);
    if (form == Form::kFinal) return scan_of(summary);
    segment.replay_from(count, replay);
    return splice(summary, segment.scan);
  }

  Result<RunBatches> batches_of(const GroupIndex::Entry& run) const {
    return read_run(std::span(files_.at(run.location.epoch)).subspan(run.location.offset), run);
  }

  void unfold_all(GroupState& group) {
    std::vector<BatchFacts> facts;
    for (const BatchFacts& each : group.batches) {
      const GroupIndex::Entry entry = group.index.batch(facts.size());
      if (entry.folded == 0) {
        facts.push_back(each);
        continue;
      }
      runs_kept_ += entry.folded > 1;
      const RunBatches batches = batches_of(entry).value();
      group.index.unfold(facts.size(), batches.entries);
      for (const BatchFacts& one : batches.facts) {
        EXPECT_TRUE(each.has_producers || one.producer == kNoProducer);
        facts.push_back(one);
      }
    }
    group.batches = std::move(facts);
  }

  std::map<Epoch, Bytes> files_;
  std::size_t unfolded_by_replay_ = 0;
};

TEST_F(StartFromSummaries, FindsTheSameAsFromTheRecordsAfterCrashes) {
  World::Counts counts;
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    World world(
        seed,
        {.durable_writes = seed % 4 != 0, .groups = 2 + seed % 3, .keeps_one = seed % 2 == 0});
    Random random(seed);
    for (int life = 0; life < 6; ++life) {
      world.act(random.below(700));
      world.lose_power(MemoryDisk::Fate::kRandom);
      compare(world.disk(), random);
      if (HasFailure()) FAIL() << "seed " << seed << " life " << life;
      world.recover();
    }
    counts += world.counts();
  }
  EXPECT_GT(runs_kept_, 500u);
  EXPECT_GT(runs_split_, 100u);
  EXPECT_GT(live_spans_, 20u);
  EXPECT_GT(dead_spans_, 50u);
  EXPECT_GT(counts.stubs, 10u);
  EXPECT_GT(counts.batches_moved, 100u);
  EXPECT_GT(counts.taken_over, 50u);
}

/// A group with long runs, and with the records that World does not write.
class DenseGroup {
 public:
  DenseGroup(GroupId id, Scribe& scribe, Random& random)
      : id_(id), scribe_(scribe), random_(random) {}

  void act() {
    const std::uint64_t what = log_.empty() ? 0 : random_.below(100);
    if (what < 72) {
      append();
    } else if (what < 78) {
      const std::size_t cut = 1 + random_.below(std::min<std::size_t>(log_.size(), 12));
      log_.erase(log_.end() - static_cast<std::ptrdiff_t>(cut), log_.end());
      term_ = term_.next();
      append();
    } else if (what < 90) {
      for (std::size_t i = random_.below(log_.size()); i < log_.size() && !random_.one_in(6); ++i) {
        EXPECT_TRUE(scribe_.log().append_moved(log_[i].view()));
      }
    } else if (what < 94) {
      EXPECT_TRUE(scribe_.log().append_hard_state(id_, term_, NodeId(1)));
    } else if (what < 99) {
      const std::size_t count = 1 + random_.below(std::min<std::size_t>(log_.size(), 6));
      start_ = end_of(log_[count - 1]);
      log_.erase(log_.begin(), log_.begin() + static_cast<std::ptrdiff_t>(count));
      EXPECT_TRUE(with_pieces().append_trim(id_, start_));
    } else {
      term_ = term_.next();
      start_ = {start_.prev_index + (1 + random_.below(40)), term_, random_.next()};
      log_.clear();
      EXPECT_TRUE(with_pieces().append_log_start(id_, start_));
    }
  }

  /// Seldom anything that ends a span. Moves go through the log, as those of the cleaner do.
  void act_calmly() {
    if (log_.empty() || random_.one_in(25)) return act();
    if (!random_.one_in(3)) return append(/*only_data=*/true);
    if (next_moved_ >= log_.size()) next_moved_ = random_.below(log_.size());
    EXPECT_TRUE(scribe_.log().append_moved(log_[next_moved_++].view()));
  }

 private:
  static TrimPoint end_of(const SealedBatch& batch) {
    return {batch.view().last_index(), batch.view().term(), batch.view().header_checksum()};
  }
  void append(bool only_data = false) {
    const TrimPoint end = log_.empty() ? start_ : end_of(log_.back());
    if (random_.one_in(5)) producer_ = ProducerId(random_.below(3));
    BatchSpec spec{id_, term_, end.prev_index.next(), end.prev_checksum};
    if (!only_data && random_.one_in(15)) {
      spec.kind = BatchKind::kNoop;
      spec.entries = {""};
    } else {
      spec.entries.assign(1 + random_.below(3), std::string(random_.below(100), 'e'));
      spec.producer = producer_;
      if (producer_ != kNoProducer) spec.first_sequence = Sequence(spec.first_index.value());
    }
    EXPECT_TRUE(scribe_.log().append_batch(log_.emplace_back(spec).view()));
  }
  SegmentLog& with_pieces() {
    SegmentLog& log = scribe_.log();
    for (std::uint64_t i = random_.below(3); i > 0; --i) {
      EXPECT_TRUE(log.append_producers(id_, Bytes(16, static_cast<std::byte>(random_.next()))));
    }
    return log;
  }

  GroupId id_;
  Scribe& scribe_;
  Random& random_;
  Term term_{1};
  ProducerId producer_;
  TrimPoint start_;
  std::vector<SealedBatch> log_;
  std::size_t next_moved_ = 0;
};

TEST_F(StartFromSummaries, FindsTheSameAsFromTheRecordsWhereRunsAreCutMovedAndTrimmed) {
  for (std::uint64_t seed = 1; seed <= 700; ++seed) {
    Random random(seed);
    Scribe scribe;
    DenseGroup groups[] = {{GroupId(0), scribe, random}, {GroupId(1), scribe, random}};
    for (std::uint64_t left = 1 + random.below(500); left > 0; --left) {
      DenseGroup& group = groups[random.below(2)];
      seed <= 400 ? group.act() : group.act_calmly();
      if (left == 1 || random.one_in(8)) scribe.close();
    }
    if (random.one_in(8)) {
      DeletedPage page;
      page.add(GroupId(1));
      ASSERT_TRUE(scribe.log().append_deleted(GroupId(0), page));
      scribe.close();
    }
    compare(scribe.disk(), random);
    if (HasFailure()) FAIL() << "seed " << seed;
  }
  EXPECT_GT(runs_kept_, 1000u);
  EXPECT_GT(runs_split_, 1000u);
  EXPECT_GT(live_spans_, 50u);
  EXPECT_GT(dead_spans_, 50u);
  EXPECT_GT(moved_spans_, 50u);
}

}  // namespace
}  // namespace sluice::segments::test
