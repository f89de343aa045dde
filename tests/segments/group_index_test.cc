#include "segments/group_index.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>
#include <span>
#include <vector>

#include "tests/segments/samples.h"

namespace sluice::segments::test {
namespace {

/// Ten batches of three entries, terms 1, 1, 1, 2, ...
GroupIndex ten_batches() {
  GroupIndex index;
  for (std::uint64_t i = 0; i < 10; ++i) {
    const SealedBatch batch({.group = GroupId(1),
                             .term = Term(1 + i / 3),
                             .first_index = index.last_index().next(),
                             .previous_checksum = index.last_checksum(),
                             .entries = {"a", "b", "c"}});
    EXPECT_TRUE(index.continues(batch.view()));
    index.append(batch.view(), {.seq = ChunkSeq(i + 1), .epoch = Epoch(1)});
  }
  return index;
}

SealedBatch next_of(const GroupIndex& index, Term term, std::uint64_t skew_index = 0,
                    std::uint64_t skew_link = 0) {
  return SealedBatch({.group = GroupId(1),
                      .term = term,
                      .first_index = index.last_index().next() + skew_index,
                      .previous_checksum = index.last_checksum() + skew_link});
}

TEST(GroupIndex, ANewLogIsEmptyAndBeginsAtOne) {
  const GroupIndex index;
  EXPECT_EQ(index.first_index(), Index(1));
  EXPECT_EQ(index.last_index(), Index(0));
  EXPECT_EQ(index.last_term(), Term(0));
  EXPECT_EQ(index.last_checksum(), 0u);
  EXPECT_EQ(index.find(Index(1)), nullptr);
}

TEST(GroupIndex, FindsTheBatchOfEachIndex) {
  const GroupIndex index = ten_batches();
  EXPECT_EQ(index.last_index(), Index(30));
  EXPECT_EQ(index.last_term(), Term(4));
  EXPECT_EQ(index.find(Index(0)), nullptr);
  EXPECT_EQ(index.find(Index(31)), nullptr);
  for (std::uint64_t i = 1; i <= 30; ++i) {
    const auto* entry = index.find(Index(i));
    ASSERT_NE(entry, nullptr);
    EXPECT_LE(entry->first_index, Index(i));
    EXPECT_GE(entry->last_index(), Index(i));
    EXPECT_EQ(entry->location.seq, ChunkSeq((i - 1) / 3 + 1));
  }
}

TEST(GroupIndex, WalksFromBatchToBatch) {
  const GroupIndex index = ten_batches();
  for (std::uint64_t from = 1; from <= 30; ++from) {
    const auto position = index.position_of(Index(from));
    ASSERT_TRUE(position);
    EXPECT_EQ(&index.batch(*position), index.find(Index(from)));
    Index expected = index.batch(*position).first_index;
    for (std::size_t i = *position; i < index.batch_count(); ++i) {
      EXPECT_EQ(index.batch(i).first_index, expected);
      expected = index.batch(i).last_index().next();
    }
    EXPECT_EQ(expected, Index(31));
  }
  EXPECT_FALSE(index.position_of(Index(0)));
  EXPECT_FALSE(index.position_of(Index(31)));
}

// Raft §5.3, and the chain of batches
TEST(GroupIndex, OnlyABatchThatLinksToTheLastOneContinuesTheLog) {
  const GroupIndex index = ten_batches();
  EXPECT_TRUE(index.continues(next_of(index, Term(4)).view()));
  EXPECT_TRUE(index.continues(next_of(index, Term(9)).view()));
  EXPECT_FALSE(index.continues(next_of(index, Term(3)).view()));
  EXPECT_FALSE(index.continues(next_of(index, Term(4), 1).view()));
  EXPECT_FALSE(index.continues(next_of(index, Term(4), 0, 1).view()));
}

TEST(GroupIndex, TruncationDropsBatchesFromTheEndOneByOne) {
  GroupIndex index = ten_batches();
  std::vector<Index> dropped;
  index.truncate_from(Index(22),
                      [&](const GroupIndex::Entry& e) { dropped.push_back(e.first_index); });
  EXPECT_EQ(dropped, (std::vector<Index>{Index(28), Index(25), Index(22)}));
  EXPECT_EQ(index.last_index(), Index(21));
  EXPECT_EQ(index.last_term(), Term(3));
  index.truncate_from(index.last_index().next(), [](const auto&) { FAIL(); });
  index.truncate_from(Index(1), [](const auto&) {});
  EXPECT_EQ(index.last_index(), Index(0));
  EXPECT_EQ(index.last_checksum(), 0u);
}

TEST(GroupIndex, TrimmingDropsWholeBatchesAndKeepsWhatTheNextOneLinksTo) {
  GroupIndex index = ten_batches();
  const auto second = index.batch(1);
  std::size_t dropped = 0;
  index.trim_to(Index(8), [&](const auto&) { ++dropped; });
  EXPECT_EQ(dropped, 2u);
  EXPECT_EQ(index.first_index(), Index(8));
  EXPECT_EQ(index.find(Index(7)), nullptr);
  ASSERT_NE(index.find(Index(8)), nullptr);
  EXPECT_EQ(index.find(Index(8))->first_index, Index(7));
  EXPECT_EQ(index.start(), (TrimPoint{Index(6), second.term, second.header_checksum}));
  index.trim_to(Index(3), [](const auto&) { FAIL(); });
  EXPECT_EQ(index.first_index(), Index(8));
}

TEST(GroupIndex, ALogThatIsTrimmedToItsEndGoesOnFromThere) {
  GroupIndex index = ten_batches();
  const std::uint64_t last = index.last_checksum();
  index.trim_to(Index(31), [](const auto&) {});
  EXPECT_EQ(index.batch_count(), 0u);
  EXPECT_EQ(index.last_index(), Index(30));
  EXPECT_EQ(index.last_term(), Term(4));
  EXPECT_EQ(index.last_checksum(), last);
  EXPECT_EQ(index.find(Index(30)), nullptr);

  GroupIndex restarted(index.start());
  EXPECT_EQ(restarted.first_index(), Index(31));
  EXPECT_TRUE(restarted.continues(next_of(index, Term(4)).view()));
}

/// An index beside a plain list of its batches.
class FoldingIndex : public testing::Test {
 protected:
  using Entry = GroupIndex::Entry;

  void act(Random& random) {
    const std::uint64_t what = plain_.empty() ? 0 : random.below(20);
    const std::size_t position = plain_.empty() ? 0 : random.below(index_.batch_count());
    if (what < 8) {
      append(random);
    } else if (what < 14) {
      const std::size_t begin = random.below(plain_.size());
      fold(std::span(plain_).subspan(
          begin, 1 + random.below(std::min<std::size_t>(plain_.size() - begin, 6))));
    } else if (what < 17) {
      const Entry entry = index_.batch(position);
      if (entry.folded != 0) index_.unfold(position, batches_of(entry));
    } else if (what == 17) {
      if (index_.batch(position).folded != 0) return;
      Entry& batch = batches_of(index_.batch(position)).front();
      batch.location.epoch = epoch_;
      index_.move(position, batch.location);
    } else {
      const std::size_t near = position % 8;
      what == 18 ? truncate(index_.batch(index_.batch_count() - 1 - near).first_index)
                 : trim(index_.batch(near).last_index().next());
    }
  }

  void check() {
    ASSERT_EQ(index_.start(), start_);
    const TrimPoint end = plain_.empty() ? start_ : end_of(plain_.back());
    ASSERT_EQ((TrimPoint{index_.last_index(), index_.last_term(), index_.last_checksum()}), end);
    std::uint64_t bytes = 0;
    Index next = start_.prev_index.next();
    for (std::size_t i = 0; i < index_.batch_count(); ++i) {
      const Entry& entry = index_.batch(i);
      ASSERT_EQ(entry.first_index, next);
      const Entry expected =
          entry.folded != 0 ? run_of(batches_of(entry)) : batches_of(entry).front();
      ASSERT_EQ(end_of(entry), end_of(expected));
      ASSERT_EQ(fields_of(entry.location), fields_of(expected.location));
      ASSERT_TRUE(entry.folded == 0 || i < index_.recent_position());
      for (; next <= entry.last_index(); next = next.next()) ASSERT_EQ(index_.position_of(next), i);
      bytes += entry.location.size_bytes;
    }
    ASSERT_EQ(next, end.prev_index.next());
    ASSERT_EQ(index_.size_bytes(), bytes);
    ASSERT_EQ(index_.find(next), nullptr);
    ASSERT_EQ(index_.find(start_.prev_index), nullptr);
  }

  void begin_anew() {
    index_ = GroupIndex();
    plain_.clear();
    start_ = {};
  }

  std::size_t folds_ = 0, refusals_ = 0;

 private:
  static TrimPoint end_of(const Entry& entry) {
    return {entry.last_index(), entry.term, entry.header_checksum};
  }
  static Entry run_of(std::span<const Entry> batches) {
    Entry run{batches.front().first_index,
              batches.back().header_checksum,
              batches.back().term,
              {ChunkSeq{}, batches.front().location.epoch, 0, 0}};
    for (const Entry& batch : batches) {
      run.entry_count += batch.entry_count;
      run.location.size_bytes += batch.location.size_bytes;
      ++run.folded;
    }
    return run;
  }
  std::span<Entry> batches_of(const Entry& entry) {
    return {std::ranges::find(plain_, entry.first_index, &Entry::first_index), entry.batches()};
  }

  /// Single batches as a running node has them, or a run as a start has it.
  void append(Random& random) {
    if (random.one_in(6)) epoch_ = epoch_.next();
    const std::size_t count = 1 + random.below(3);
    for (Index next = index_.last_index().next();
         const std::size_t i : std::views::iota(0uz, count)) {
      plain_.push_back(
          {next,
           random.next(),
           Term(1),
           {ChunkSeq(1 + i), epoch_, 8, 8 + 8 * static_cast<std::uint32_t>(random.below(50))},
           1 + static_cast<std::uint32_t>(random.below(3))});
      next = plain_.back().last_index().next();
    }
    const auto added = std::span(plain_).last(count);
    if (random.one_in(5)) return index_.append(run_of(added), 0);
    for (const Entry& batch : added) index_.append(batch, 0);
  }
  void fold(std::span<const Entry> batches) {
    Entry run = run_of(batches);
    const bool possible = std::ranges::all_of(batches, [&](const Entry& batch) {
      return index_.find(batch.first_index)->folded == 0 &&
             batch.location.epoch == run.location.epoch;
    });
    ++run.header_checksum;
    EXPECT_FALSE(index_.fold(run)) << "a run whose last batch was replaced";
    --run.header_checksum;
    EXPECT_EQ(index_.fold(run), possible);
    ++(possible ? folds_ : refusals_);
  }
  void truncate(Index from) {
    std::size_t dropped = 0;
    index_.truncate_from(from, [&](const Entry& entry) { dropped += entry.batches(); });
    EXPECT_EQ(dropped,
              std::erase_if(plain_, [&](const Entry& e) { return e.first_index >= from; }));
  }
  void trim(Index first) {
    std::size_t dropped = 0;
    start_ = end_of(*index_.find(first.prev()));
    index_.trim_to(first, [&](const Entry& entry) { dropped += entry.batches(); });
    EXPECT_EQ(dropped,
              std::erase_if(plain_, [&](const Entry& e) { return e.first_index < first; }));
  }

  GroupIndex index_;
  std::vector<Entry> plain_;
  TrimPoint start_;
  Epoch epoch_{1};
};

TEST_F(FoldingIndex, HasTheBatchesOfAPlainListAfterAnyOperations) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    begin_anew();
    for (int step = 0; step < 400; ++step) {
      act(random);
      check();
      if (HasFailure()) FAIL() << "seed " << seed << " step " << step;
    }
  }
  EXPECT_GT(folds_, 1000u);
  EXPECT_GT(refusals_, 1000u);
}

}  // namespace
}  // namespace sluice::segments::test
