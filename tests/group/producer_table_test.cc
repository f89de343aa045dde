// engine/group/producer_table: a retry lands once, with the index that it has (S47), and a writer
// that was replaced writes no more.
#include "engine/group/producer_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <random>
#include <vector>

namespace sluice::group::producer_table_test {
namespace {

using Answer = ProducerTable::Answer;
using Facts = ProducerTable::Facts;

/// A producer without epochs, or with one.
Producer producer(std::uint64_t id, std::uint16_t epoch = 0) {
  return {ProducerId(id), ProducerEpoch(epoch)};
}

Facts data(const Producer& who, std::uint64_t sequence, std::uint32_t count, std::uint64_t index,
           std::uint64_t term = 1) {
  return {.producer = who,
          .first_sequence = Sequence(sequence),
          .first_index = Index(index),
          .term = Term(term),
          .count = count};
}

Facts epoch(const Producer& who, std::uint64_t sequence, std::uint64_t index, bool fence = false) {
  Facts facts = data(who, sequence, 1, index);
  facts.kind = BatchKind::kEpoch;
  facts.fence = fence;
  return facts;
}

/// Offset, count, index and term of each stretch.
using Known = std::vector<std::array<std::uint64_t, 4>>;
Known known(const ProducerTable& table, const Producer& who, std::uint64_t first,
            std::uint32_t count) {
  std::vector<ProducerTable::Known> parts;
  table.list_known(who, Sequence(first), count, parts);
  Known all;
  for (const ProducerTable::Known& part : parts) {
    all.push_back({part.offset, part.count, part.first_index.value(), part.term.value()});
  }
  return all;
}

Answer answer(const ProducerTable& table, const Producer& who, std::uint64_t first,
              std::uint32_t count = 1) {
  return table.check(who, Sequence(first), count).answer;
}

// --- without epochs --------------------------------------------------------------------------

TEST(ProducerTable, AProducerNotSeenBeforeMayStartAnywhere) {
  EXPECT_EQ(answer(ProducerTable(8), producer(1), 500, 3), Answer::kNew);
}

TEST(ProducerTable, NoCrowdOfProducersPushesOutTheClaimOfACopy) {
  ProducerTable table(32);
  table.add(data(Producer{kCopyClaim}, kClaimedByCopy.value(), 1, 1), Index(0));
  for (std::uint64_t i = 2; i < 50'000; ++i) {
    table.add(data(producer(i), 1, 1, i), Index(i - 1));
    ASSERT_TRUE(table.is_claimed_by_copy(Index(i))) << i;
    if (i > 100) continue;
    ProducerTable trimmed(32);
    ASSERT_TRUE(trimmed.restore(table.encode_below(Index(i + 1), {}, kSnapshotBytesLeast, true)));
    ASSERT_TRUE(trimmed.is_claimed_by_copy(Index(i))) << i;
  }
}

TEST(ProducerTable, TheNextSequenceIsNewAndAJumpIsAGap) {
  ProducerTable table(8);
  table.add(data(producer(1), 10, 3, 100), Index(0));
  EXPECT_EQ(answer(table, producer(1), 13, 5), Answer::kNew);
  const auto gap = table.check(producer(1), Sequence(14), 1);
  EXPECT_EQ(gap.answer, Answer::kGap);
  EXPECT_EQ(gap.expected, Sequence(13));
}

TEST(ProducerTable, S47_ARetryIsKnownWithItsIndexAndTerm) {
  ProducerTable table(8);
  table.add(data(producer(1), 10, 3, 100, 4), Index(0));
  table.add(data(producer(1), 13, 2, 110, 5), Index(0));
  EXPECT_EQ(table.check(producer(1), Sequence(10), 5).known, 5u);
  EXPECT_EQ(known(table, producer(1), 11, 3), (Known{{0, 2, 101, 4}, {2, 1, 110, 5}}));
}

TEST(ProducerTable, ARetryThatReachesBeyondWhatIsKnownIsPartlyNew) {
  ProducerTable table(8);
  table.add(data(producer(1), 10, 3, 100), Index(0));
  const auto check = table.check(producer(1), Sequence(11), 5);
  EXPECT_EQ(check.answer, Answer::kKnown);
  EXPECT_EQ(check.known, 2u);
}

TEST(ProducerTable, WhatCameBeforeTheFirstSequenceThatWasSeenIsNotKnown) {
  ProducerTable table(8);
  table.add(data(producer(1), 10, 3, 100), Index(0));
  EXPECT_EQ(answer(table, producer(1), 9), Answer::kTooOld);
}

TEST(ProducerTable, S80_WhatLandedLongAgoIsKnownWithoutItsIndex) {
  ProducerTable table(8);
  // Two that take turns: each batch is a range of its own.
  std::uint64_t index = 1;
  for (std::uint64_t i = 1; i <= 3000; ++i) {
    for (const std::uint64_t id : {1u, 2u}) {
      table.add(data(producer(id), i, 1, index), Index(index - 1));
      ++index;
    }
  }
  EXPECT_EQ(answer(table, producer(1), 1), Answer::kKnown);
  EXPECT_EQ(known(table, producer(1), 1, 1), (Known{{0, 1, 0, 0}}));
  EXPECT_EQ(known(table, producer(1), 2999, 2), (Known{{0, 1, 5997, 1}, {1, 1, 5999, 1}}));
  for (std::uint64_t back = 0; back < kRangesRemembered; ++back) {
    EXPECT_NE(known(table, producer(2), 3000 - back, 1)[0][2], 0u) << back;
  }
}

TEST(ProducerTable, ForgetsByWhatIsCommittedOnly) {
  ProducerTable table(8);
  for (std::uint64_t i = 1; i <= 200; ++i) table.add(data(producer(1), i, 1, 2 * i), Index(2 * i));
  for (std::uint64_t i = 201; i <= 900; ++i) table.add(data(producer(1), i, 1, 2 * i), Index(400));
  table.truncate_from(Index(402));
  EXPECT_EQ(answer(table, producer(1), 201), Answer::kNew);
  EXPECT_EQ(known(table, producer(1), 200 - kRangesRemembered + 1, 1)[0][2],
            2 * (200 - kRangesRemembered + 1));
}

TEST(ProducerTable, TheOnesThatAppendedLastKeepTheirPlaces) {
  ProducerTable table(2);
  table.add(epoch(producer(1, 1), 1, 1), Index(0));
  table.add(epoch(producer(2, 1), 1, 2), Index(1));
  table.add(data(producer(1, 1), 1, 1, 3), Index(2));
  table.add(epoch(producer(3, 1), 1, 4), Index(3));
  EXPECT_EQ(table.producer_count(), 2u);
  EXPECT_TRUE(table.knows(producer(1, 1)));
  EXPECT_FALSE(table.knows(producer(2, 1)));
}

TEST(ProducerTable, S72_ARetryIsKnownAfterOthersTookTheProducersPlace) {
  ProducerTable table(4);
  table.add(data(producer(1), 1, 3, 1), Index(0));
  std::uint64_t index = 4;
  for (std::uint64_t id = 2; id < 2 + kEndsRemembered; ++id, ++index) {
    table.add(data(producer(id), 500, 1, index), Index(index - 1));
  }
  EXPECT_EQ(table.producer_count(), 4u);
  EXPECT_EQ(answer(table, producer(1), 1, 3), Answer::kKnown);
  EXPECT_EQ(known(table, producer(1), 1, 3), (Known{{0, 2, 0, 0}, {2, 1, 3, 1}}));
  EXPECT_EQ(answer(table, producer(1), 5), Answer::kGap) << "as for everybody who is known";
  EXPECT_EQ(answer(table, producer(2), 499), Answer::kTooOld);
  EXPECT_EQ(table.standing(ProducerId(1), false, Index(index))->next, Sequence(4));
  // It goes on, and what it appended before is still known.
  EXPECT_EQ(answer(table, producer(1), 4), Answer::kNew);
  table.add(data(producer(1), 4, 1, index), Index(index - 1));
  EXPECT_EQ(answer(table, producer(1), 1, 4), Answer::kKnown);
  table.truncate_from(Index(index));
  EXPECT_EQ(answer(table, producer(1), 1, 4), Answer::kKnown);
  EXPECT_EQ(table.check(producer(1), Sequence(1), 4).known, 3u);
}

TEST(ProducerTable, AnEndThatLeavesTheLogIsForgotten) {
  ProducerTable table(1);
  table.add(data(producer(1), 1, 1, 1), Index(0));
  table.add(data(producer(2), 1, 1, 2), Index(1));
  table.truncate_from(Index(1));
  EXPECT_EQ(answer(table, producer(1), 1), Answer::kNew);
}

TEST(ProducerTable, NobodyIsForgottenWhoseEntriesMayStillBeRetried) {
  ProducerTable table(2);
  for (std::uint64_t id = 1; id <= 5; ++id) table.add(data(producer(id), 1, 1, id), Index(0));
  EXPECT_EQ(table.producer_count(), 5u);
  table.add(data(producer(6), 1, 1, 6), Index(5));
  EXPECT_EQ(table.producer_count(), 2u);
}

// --- with epochs -------------------------------------------------------------------------------

TEST(ProducerTable, S72_DataOfAnEpochThatIsNotKnownIsRefused) {
  ProducerTable table(8);
  EXPECT_EQ(answer(table, producer(1, 1), 0), Answer::kUnknownProducer);
  table.add(epoch(producer(1, 1), 0, 5), Index(0));
  EXPECT_EQ(answer(table, producer(1, 1), 0), Answer::kNew);
  EXPECT_EQ(answer(table, producer(1, 2), 0), Answer::kUnknownProducer);
}

TEST(ProducerTable, AnEpochNamesItsFirstSequence) {
  ProducerTable table(8);
  table.add(epoch(producer(1, 1), 100, 5), Index(0));
  EXPECT_EQ(answer(table, producer(1, 1), 101), Answer::kGap) << "nothing stands for the first one";
  EXPECT_EQ(answer(table, producer(1, 1), 99), Answer::kGap) << "it never had such a sequence";
  EXPECT_EQ(table.check(producer(1, 1), Sequence(99), 1).expected, Sequence(100));
  EXPECT_EQ(answer(table, producer(1, 1), 100), Answer::kNew);
}

TEST(ProducerTable, NothingOfAnOlderEpochLands) {
  ProducerTable table(8);
  table.add(epoch(producer(1, 3), 1, 5), Index(0));
  table.add(data(producer(1, 3), 1, 4, 6), Index(0));
  table.add(epoch(producer(1, 4), 1, 10), Index(0));
  for (const std::uint64_t sequence : {1u, 5u}) {
    const auto check = table.check(producer(1, 3), Sequence(sequence), 1);
    EXPECT_EQ(check.answer, Answer::kFenced);
    EXPECT_EQ(check.epoch, ProducerEpoch(4));
  }
}

TEST(ProducerTable, S113_AnEpochThatBeganIsNotBegunAgain) {
  ProducerTable table(8);
  EXPECT_EQ(table.check_epoch(producer(1, 5), false).answer, Answer::kNew);
  table.add(epoch(producer(1, 5), 1, 5), Index(0));
  EXPECT_EQ(table.check_epoch(producer(1, 5), false).answer, Answer::kFenced);
  EXPECT_EQ(table.check_epoch(producer(1, 4), false).epoch, ProducerEpoch(5));
  EXPECT_EQ(table.check_epoch(producer(1, 6), false).answer, Answer::kNew);
}

// A successor has to be able to end every owner, and nothing comes after the last epoch.
TEST(ProducerTable, NothingNewIsAppendedInTheLastEpoch) {
  ProducerTable table(8);
  const std::uint16_t last = kLastEpoch.value();
  table.add(epoch(producer(1, last - 1), 1, 1), Index(0));
  table.add(data(producer(1, last - 1), 1, 1, 2), Index(0));
  EXPECT_EQ(answer(table, producer(1, last - 1), 2), Answer::kNew);
  EXPECT_EQ(table.check_epoch(producer(1, last), false).answer, Answer::kNew);
  table.add(epoch(producer(1, last), 1, 3), Index(0));
  EXPECT_EQ(answer(table, producer(1, last - 1), 2), Answer::kFenced);
  const auto check = table.check(producer(1, last), Sequence(1), 1);
  EXPECT_EQ(check.answer, Answer::kFenced);
  EXPECT_EQ(check.epoch, kLastEpoch);
  // A node of an older version took this.
  table.add(data(producer(1, last), 1, 2, 4), Index(0));
  EXPECT_EQ(answer(table, producer(1, last), 1, 2), Answer::kKnown);
  EXPECT_EQ(answer(table, producer(1, last), 1, 3), Answer::kFenced);
}

TEST(ProducerTable, ATruncatedEpochGivesTheOneBeforeBack) {
  ProducerTable table(8);
  table.add(epoch(producer(1, 1), 1, 1), Index(0));
  table.add(data(producer(1, 1), 1, 3, 2), Index(0));
  table.add(epoch(producer(1, 2), 7, 5), Index(4));
  table.add(data(producer(1, 2), 7, 1, 6), Index(4));
  table.truncate_from(Index(5));
  EXPECT_EQ(answer(table, producer(1, 1), 4), Answer::kNew);
  EXPECT_EQ(known(table, producer(1, 1), 1, 3), (Known{{0, 3, 2, 1}}));
}

TEST(ProducerTable, S95_FencesAreNotForgottenUntilTheyAreReleased) {
  ProducerTable table(2);
  table.add(epoch(producer(1, 1), 1, 1, /*fence=*/true), Index(0));
  std::uint64_t index = 2;
  for (std::uint64_t id = 2; id < 40; ++id, ++index) {
    table.add(epoch(producer(id, 1), 1, index), Index(index - 1));
  }
  EXPECT_TRUE(table.knows(producer(1, 1)));
  table.add(epoch(producer(1, 2), 1, index), Index(index - 1));  // released
  table.forget_committed(Index(index));
  for (std::uint64_t id = 40; id < 50; ++id) {
    ++index;
    table.add(epoch(producer(id, 1), 1, index), Index(index - 1));
  }
  EXPECT_FALSE(table.knows(producer(1, 2)));
}

TEST(ProducerTable, S95_FencesHaveABound) {
  ProducerTable table(4);
  table.add(epoch(producer(1, 1), 1, 1, true), Index(0));
  table.add(epoch(producer(2, 1), 1, 2, true), Index(0));
  EXPECT_EQ(table.check_epoch(producer(3, 1), true).answer, Answer::kTooManyFences);
  EXPECT_EQ(table.check_epoch(producer(3, 1), false).answer, Answer::kNew);
  EXPECT_EQ(table.check_epoch(producer(2, 2), true).answer, Answer::kNew) << "it is one already";
  table.truncate_from(Index(2));
  EXPECT_EQ(table.check_epoch(producer(3, 1), true).answer, Answer::kNew);
}

TEST(ProducerTable, IdsWithAndWithoutEpochsAreApart) {
  ProducerTable table(8);
  table.add(epoch(producer(1, 1), 1, 1), Index(0));
  EXPECT_EQ(answer(table, producer(1), 77), Answer::kNew);
  table.add(data(producer(1), 77, 1, 2), Index(0));
  EXPECT_EQ(answer(table, producer(1, 1), 1), Answer::kNew);
}

// --- snapshots -----------------------------------------------------------------------------------

constexpr std::size_t kAllBytes = 1u << 20;

ProducerTable restored(const ProducerTable& from, std::uint64_t first,
                       std::size_t bytes_max = kAllBytes, std::uint32_t producers_max = 1000) {
  const DataEnd end{Index(first - 1), Term(1)};
  const auto snapshot = from.encode_below(Index(first), end, bytes_max);
  EXPECT_LE(snapshot.size(), bytes_max);
  ProducerTable table(producers_max);
  const auto found = table.restore(snapshot);
  EXPECT_TRUE(found && *found == end);
  return table;
}

TEST(ProducerTable, ASnapshotAndTheRestOfTheLogMakeTheWholeAgain) {
  ProducerTable before(8);
  before.add(data(producer(1), 10, 5, 100), Index(0));
  before.add(epoch(producer(2, 3), 1, 105, true), Index(0));
  before.add(data(producer(2, 3), 1, 5, 106), Index(0));
  before.add(data(producer(1), 15, 5, 111), Index(0));
  ProducerTable after = restored(before, 111);
  EXPECT_EQ(answer(after, producer(1), 15), Answer::kNew);
  after.add(data(producer(1), 15, 5, 111), Index(0));
  EXPECT_EQ(known(after, producer(1), 10, 10), known(before, producer(1), 10, 10));
  EXPECT_EQ(known(after, producer(2, 3), 1, 5), known(before, producer(2, 3), 1, 5));
  EXPECT_EQ(after.check_epoch(producer(2, 3), false).answer, Answer::kFenced);
  EXPECT_TRUE(after.standing(ProducerId(2), true, Index(200))->fence);
}

TEST(ProducerTable, S79_ASnapshotWithoutRoomForAllHasTheNewestOfEachProducer) {
  ProducerTable before(100);
  std::uint64_t index = 1;
  for (std::uint64_t i = 1; i <= 1100; ++i) {
    for (std::uint64_t id = 1; id <= 30; ++id, ++index) {
      before.add(data(producer(id), i, 1, index), Index(index - 1));
    }
  }
  const ProducerTable after = restored(before, index, 30 * 400 + 32);
  constexpr std::uint64_t kKept = (400 - 40) / 32;
  for (std::uint64_t id = 1; id <= 30; ++id) {
    EXPECT_EQ(answer(after, producer(id), 1101), Answer::kNew);
    EXPECT_EQ(known(after, producer(id), 1101 - kKept, kKept),
              known(before, producer(id), 1101 - kKept, kKept));
    EXPECT_EQ(known(after, producer(id), 1, 5), (Known{{0, 5, 0, 0}})) << "they landed";
  }
}

TEST(ProducerTable, ASnapshotWithoutRoomForEachHasThoseThatAppendedLastAndAllFences) {
  ProducerTable before(1000);
  before.add(epoch(producer(1, 1), 1, 1, /*fence=*/true), Index(0));
  for (std::uint64_t id = 2; id <= 100; ++id) {
    before.add(data(producer(id), 1, 1, id), Index(id - 1));
  }
  const ProducerTable after = restored(before, 101, 32 + 20 * 72);
  EXPECT_EQ(after.producer_count(), 20u);
  EXPECT_TRUE(after.knows(producer(1, 1)) && after.knows(producer(100)));
  EXPECT_FALSE(after.knows(producer(2)));
}

TEST(ProducerTable, S47_ATrimInTheMiddleOfAProducerWithoutAPlaceForgetsNoSequence) {
  constexpr std::uint64_t kProducers = 9;
  const auto add_round = [](ProducerTable& table, std::uint64_t sequence) {
    for (std::uint64_t id = 1; id <= kProducers; ++id) {
      const std::uint64_t index = kProducers * (sequence - 1) + id;
      table.add(data(producer(id), sequence, 1, index), Index(index - 1));
    }
  };
  ProducerTable before(2);
  for (const std::uint64_t sequence : {1u, 2u, 3u}) add_round(before, sequence);
  ProducerTable after =
      restored(restored(before, kProducers + 1, kAllBytes, 2), kProducers + 1, kAllBytes, 2);
  for (const std::uint64_t sequence : {2u, 3u}) add_round(after, sequence);
  for (std::uint64_t id = 1; id <= kProducers; ++id) {
    EXPECT_EQ(answer(after, producer(id), 1, 3), Answer::kKnown) << id;
    EXPECT_EQ(answer(after, producer(id), 4), Answer::kNew) << id;
  }
}

TEST(ProducerTable, S72_TheRetryOfAForgottenProducerIsNotNew) {
  ProducerTable table(4);
  std::uint64_t index = 1;
  const auto add_producers = [&](std::uint64_t count) {
    for (; count > 0; --count, ++index)
      table.add(data(producer(index), 1, 1, index), Index(index - 1));
  };
  add_producers(100);
  EXPECT_EQ(answer(restored(table, index), producer(1u << 30), 2), Answer::kNew);
  add_producers(kEndsRemembered);
  EXPECT_EQ(answer(table, producer(1u << 30), 2), Answer::kNew) << "it has forgotten nobody";
  EXPECT_EQ(answer(restored(table, index, 32u << 10), producer(1), 2), Answer::kTooOld);
  add_producers(kEndsRemembered);
  EXPECT_EQ(answer(table, producer(1), 2), Answer::kTooOld);
  EXPECT_EQ(answer(restored(table, index), producer(1), 2), Answer::kTooOld);
  EXPECT_EQ(answer(table, producer(1u << 30), 1), Answer::kNew);
}

TEST(ProducerTable, S72_ASnapshotOfAnySizeSaysThatItLacksAProducer) {
  for (const std::uint32_t producers_max : {4u, 1000u}) {
    ProducerTable before(producers_max);
    for (std::uint64_t id = 1; id <= 30; ++id)
      before.add(data(producer(id), 1, 2, 2 * id), Index(2 * id - 1));
    EXPECT_EQ(answer(restored(before, 62), producer(99), 2), Answer::kNew) << "all have room";
    const ProducerTable after = restored(before, 62, kSnapshotBytesLeast);
    EXPECT_EQ(answer(after, producer(1), 2), Answer::kTooOld);
    EXPECT_EQ(answer(restored(after, 62), producer(1), 2), Answer::kTooOld) << "the next one too";
    EXPECT_EQ(answer(restored(after, 2), producer(1), 2), Answer::kTooOld) << "also without rows";
    EXPECT_EQ(answer(after, producer(99), 1), Answer::kNew);
  }
}

TEST(ProducerTable, S72_ASnapshotHasTheEndsOfThoseWithoutAPlace) {
  ProducerTable before(4);
  for (std::uint64_t id = 1; id <= 50; ++id) {
    for (const std::uint64_t i : {1u, 2u}) {
      const std::uint64_t index = 2 * (id - 1) + i;
      before.add(data(producer(id), i, 1, index), Index(index - 1));
    }
  }
  for (const std::uint32_t producers_max : {4u, 1000u}) {
    const ProducerTable after = restored(before, 101, kAllBytes, producers_max);
    for (std::uint64_t id = 1; id <= 50; ++id) {
      EXPECT_EQ(answer(after, producer(id), 1, 2), Answer::kKnown) << id;
      EXPECT_EQ(answer(after, producer(id), 3), Answer::kNew) << id;
    }
  }
  // What the log still has tells its own producers.
  EXPECT_EQ(answer(restored(before, 41), producer(21), 1), Answer::kNew);
  // Those with a place come first, and then those that ended last.
  const ProducerTable few = restored(before, 101, 32 + 20 * 72);
  EXPECT_EQ(few.producer_count(), 20u);
  EXPECT_TRUE(few.knows(producer(31)) && few.knows(producer(50)));
}

TEST(ProducerTable, S95_PartsOfASnapshotHaveEveryFence) {
  constexpr std::size_t kPartBytes = 4096;
  ProducerTable before(1000);
  for (std::uint64_t id = 1; id <= 500; ++id) {
    before.add(epoch(producer(id, 5), 1, id, /*fence=*/true), Index(0));
  }
  const DataEnd end{Index(500), Term(1)};
  const auto parts = before.encode_parts_below(Index(501), end, kPartBytes, kAllBytes);
  EXPECT_GT(parts.size(), 4u);
  ProducerTable after(1000);
  for (const auto& part : parts) {
    EXPECT_LE(part.size(), kPartBytes);
    ASSERT_TRUE(after.restore(part));
  }
  EXPECT_FALSE(after.restore(parts.front())) << "each producer is in one part";
  for (std::uint64_t id = 1; id <= 500; ++id) {
    EXPECT_EQ(after.check_epoch(producer(id, 3), false).answer, Answer::kFenced) << id;
  }
  EXPECT_EQ(after.encode_below(Index(501), end, kAllBytes),
            before.encode_below(Index(501), end, kAllBytes));
}

// The first restart finds more of the producer in the log than the snapshot has, the second one
// nothing but what was written down between them.
TEST(ProducerTable, S95_AFenceOutlivesASnapshotWithoutItsRanges) {
  ProducerTable before(1000);
  before.add(epoch(producer(1, 5), 1, 1, /*fence=*/true), Index(0));
  std::uint64_t index = 2;
  for (std::uint64_t i = 1; i <= 200; ++i, index += 2) {
    before.add(data(producer(1, 5), i, 1, index), Index(index - 1));
  }
  ProducerTable first = restored(before, 20);
  for (std::uint64_t i = 10; i <= 200; ++i) {
    first.add(data(producer(1, 5), i, 1, 2 * i), Index(2 * i - 1));
  }
  const ProducerTable second = restored(first, 20);
  EXPECT_EQ(second.check_epoch(producer(1, 3), false).answer, Answer::kFenced);
}

// producer, first sequence, first index, term, count; oldest producer first
using Runs = std::vector<std::array<std::uint64_t, 5>>;

TEST(ProducerTable, ASnapshotOfVersionOneIsRead) {
  const Runs runs{{7, 10, 100, 1, 5}, {7, 15, 120, 2, 5}, {9, 1, 105, 1, 15}};
  ProducerTable table(8);
  const auto end = table.restore(std::as_bytes(std::span(runs)));
  ASSERT_TRUE(end);
  EXPECT_FALSE(*end) << "nobody knows where its data ended";
  EXPECT_EQ(known(table, producer(7), 14, 2), (Known{{0, 1, 104, 1}, {1, 1, 120, 2}}));
  EXPECT_EQ(answer(table, producer(7), 9), Answer::kTooOld);
  EXPECT_EQ(answer(table, producer(9), 16), Answer::kNew);
}

TEST(ProducerTable, RefusesASnapshotThatMakesNoSense) {
  ProducerTable before(8);
  before.add(epoch(producer(2, 3), 1, 105), Index(0));
  before.add(data(producer(2, 3), 1, 5, 106), Index(0));
  const auto whole = before.encode_below(Index(111), {}, kAllBytes);
  constexpr std::size_t kHeaderBytes = 32;  // alone it is a snapshot without producers
  for (std::size_t size = 8; size < whole.size(); size += 8) {
    if (size == kHeaderBytes) continue;
    ProducerTable table(8);
    EXPECT_FALSE(table.restore(std::span(whole).first(size))) << size;
  }
}

/// What this node accepts from a leader, it must be able to read again at its next start.
TEST(ProducerTable, RefusesRangesThatNoLogCanHave) {
  constexpr std::uint64_t kMax = ~std::uint64_t{0};
  const auto is_accepted = [](const Runs& runs) {
    return ProducerTable(8).restore(std::as_bytes(std::span(runs))).has_value();
  };
  EXPECT_TRUE(is_accepted({{7, kMax - 5, 100, 1, 5}, {8, 1, kMax - 5, 1, 5}}));
  EXPECT_FALSE(is_accepted({{7, kMax - 4, 100, 1, 5}}));
  EXPECT_FALSE(is_accepted({{7, 1, kMax - 4, 1, 5}}));
  EXPECT_FALSE(is_accepted({{7, 10, 100, 1, 5}, {7, 15, 50, 1, 5}}));
  EXPECT_FALSE(is_accepted({{7, 10, 100, 1, 5}, {8, 1, 1, 1, 1}, {7, 15, 120, 1, 5}}));
  ProducerTable before(8);
  before.add(data(producer(1), 1, 5, 100, 1), Index(0));
  before.add(data(producer(1), 6, 5, 120, 2), Index(0));
  auto snapshot = before.encode_below(Index(200), {}, kAllBytes);
  EXPECT_TRUE(ProducerTable(8).restore(snapshot));
  constexpr std::size_t kSecondIndexAt = 32 + 40 + 32 + 8;  // behind header, member, first range
  ASSERT_EQ(snapshot[kSecondIndexAt], std::byte{120});
  snapshot[kSecondIndexAt] = std::byte{104};
  EXPECT_FALSE(ProducerTable(8).restore(snapshot));
}

// --- against the log ---------------------------------------------------------------------------

/// The same questions answered by looking through the whole log.
class LogModel {
 public:
  struct Life {
    std::uint16_t epoch = 0;
    bool whole = false;
    std::uint64_t start = 0, next = 0;
    std::vector<std::array<std::uint64_t, 3>> places;  // sequence, index, batches behind it
  };
  std::vector<Facts> log;

  [[nodiscard]] std::uint64_t end() const {
    return log.empty() ? 1 : log.back().first_index.value() + log.back().count;
  }
  [[nodiscard]] std::optional<Life> life(std::uint64_t id, bool with_epochs) const {
    std::optional<Life> life;
    std::uint64_t batches = 0;
    for (const Facts& batch : log) {
      const std::uint16_t epoch = batch.producer.epoch.value();
      if (batch.producer.id.value() != id || (epoch != 0) != with_epochs) continue;
      const bool begins = batch.kind == BatchKind::kEpoch;
      const std::uint64_t first = batch.first_sequence.value();
      if (begins || !life || life->epoch != epoch || life->next != first) {
        life = Life{epoch, begins, first, first, {}};
      }
      if (begins) continue;
      ++batches;
      for (std::uint32_t i = 0; i < batch.count; ++i) {
        life->places.push_back({first + i, batch.first_index.value() + i, batches});
      }
      life->next = first + batch.count;
    }
    if (!life) return life;
    for (auto& place : life->places) place[2] = batches - place[2];
    return life;
  }
};

class ProducerTableModel : public testing::TestWithParam<std::uint32_t> {};

TEST_P(ProducerTableModel, S96_IsAFunctionOfTheLog) {
  std::mt19937 random(GetParam());
  const auto below = [&](std::uint64_t n) {
    return std::uniform_int_distribution<std::uint64_t>(0, n - 1)(random);
  };
  ProducerTable table(1000);
  LogModel model;
  std::uint64_t commit = 0, term = 1;
  for (int step = 0; step < 600; ++step) {
    const std::uint64_t id = 1 + below(4);
    const bool with_epochs = below(2) == 0;
    const auto life = model.life(id, with_epochs);
    if (below(20) == 0 && !model.log.empty()) {  // another leader's log
      ++term;
      std::size_t keep = model.log.size();
      for (std::uint64_t n = below(30); n > 0 && keep > 0; --n) {
        if (model.log[keep - 1].first_index.value() <= commit) break;
        --keep;
      }
      if (keep < model.log.size()) table.truncate_from(model.log[keep].first_index);
      model.log.resize(keep);
    } else {
      const bool begins = with_epochs && (!life || below(12) == 0);
      const std::uint16_t epoch =
          with_epochs ? static_cast<std::uint16_t>((life ? life->epoch : 0) + (begins ? 1 : 0)) : 0;
      Facts batch = data(producer(id, epoch), life && !begins ? life->next : below(50),
                         begins ? 1 : 1 + static_cast<std::uint32_t>(below(4)), model.end(), term);
      if (begins) batch.kind = BatchKind::kEpoch;
      table.add(batch, Index(commit));
      model.log.push_back(batch);
    }
    if (below(3) == 0) {  // whole batches commit
      for (const Facts& batch : model.log) {
        const std::uint64_t last = batch.first_index.value() + batch.count - 1;
        if (last > commit && below(3) != 0) break;
        commit = std::max(commit, last);
      }
    }
    if (below(40) == 0) {  // a restart behind a trim
      table.forget_committed(Index(commit));
      std::size_t first = 0;
      while (first < model.log.size() && model.log[first].first_index.value() <= commit &&
             below(50) != 0)
        ++first;
      const std::uint64_t at =
          first < model.log.size() ? model.log[first].first_index.value() : model.end();
      if (at > 1) {
        ProducerTable fresh = restored(table, at);
        for (std::size_t i = first; i < model.log.size(); ++i) fresh.add(model.log[i], Index(0));
        table = std::move(fresh);
      }
    }
    for (const bool epochs : {false, true}) {
      for (std::uint64_t who = 1; who <= 4; ++who) {
        const auto expected = model.life(who, epochs);
        const auto standing = table.standing(ProducerId(who), epochs, Index(model.end()));
        ASSERT_EQ(standing.has_value(), expected.has_value()) << "step " << step;
        if (!expected) continue;
        ASSERT_EQ(standing->epoch.value(), expected->epoch) << "step " << step;
        ASSERT_EQ(standing->next.value(), expected->next) << "step " << step;
        const Producer asked = producer(who, expected->epoch);
        for (const auto& [sequence, index, behind] : expected->places) {
          const Known found = known(table, asked, sequence, 1);
          ASSERT_EQ(found.size(), 1u) << "step " << step;
          if (found[0][2] == 0 && behind >= kRangesRemembered) continue;
          ASSERT_EQ(found[0][2], index) << "step " << step << ", sequence " << sequence;
        }
      }
    }
  }
}

/// More producers than places, on a log that is cut, trimmed and read again.
TEST_P(ProducerTableModel, S72_NothingLandsTwiceThoughPlacesAreFew) {
  std::mt19937 random(GetParam());
  const auto below = [&](std::uint64_t n) {
    return std::uniform_int_distribution<std::uint64_t>(0, n - 1)(random);
  };
  ProducerTable table(2);
  LogModel model;
  std::uint64_t commit = 0;
  for (int step = 0; step < 600; ++step) {
    const std::uint64_t id = 1 + below(7);
    const auto life = model.life(id, false);
    const Facts batch = data(producer(id), life ? life->next : below(50),
                             1 + static_cast<std::uint32_t>(below(4)), model.end());
    ASSERT_EQ(answer(table, producer(id), batch.first_sequence.value()), Answer::kNew);
    table.add(batch, Index(commit));
    model.log.push_back(batch);
    if (below(3) == 0) commit = model.end() - 1;
    if (below(20) == 0) {  // another leader's log
      while (!model.log.empty() && model.log.back().first_index.value() > commit) {
        table.truncate_from(model.log.back().first_index);
        model.log.pop_back();
      }
    }
    if (below(40) == 0 && commit > 0) {  // a restart behind a trim
      std::size_t first = below(model.log.size());
      while (model.log[first].first_index.value() > commit + 1) --first;
      if (const std::uint64_t at = model.log[first].first_index.value(); at > 1) {
        ProducerTable fresh = restored(table, at, kAllBytes, 2);
        for (std::size_t i = first; i < model.log.size(); ++i) {
          fresh.add(model.log[i], Index(std::min(commit, model.log[i].first_index.value() - 1)));
        }
        table = std::move(fresh);
      }
    }
    for (std::uint64_t who = 1; who <= 7; ++who) {
      const auto expected = model.life(who, false);
      if (!expected) continue;
      for (const auto& [sequence, index, behind] : expected->places) {
        const auto check = table.check(producer(who), Sequence(sequence), 1);
        // After a restart the table may begin behind what was trimmed.
        ASSERT_TRUE(check.answer == Answer::kKnown || check.answer == Answer::kTooOld)
            << "step " << step << ", producer " << who << ", sequence " << sequence;
        const Known found = known(table, producer(who), sequence, 1);
        const bool named = !found.empty() && found[0][2] != 0;
        ASSERT_TRUE(!named || found[0][2] == index);
      }
      ASSERT_EQ(answer(table, producer(who), expected->next), Answer::kNew);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ProducerTableModel, testing::Range(1u, 41u));

}  // namespace
}  // namespace sluice::group::producer_table_test
