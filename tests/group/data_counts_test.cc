// engine/group/data_counts: the number of data entries before an index, and the reverse.
#include "engine/group/data_counts.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <random>
#include <vector>

#include "engine/group/remembered.h"
#include "wire/data_count.h"

namespace sluice::group {
namespace {

class DataCountsTest : public testing::Test {
 protected:
  void add(BatchKind kind, std::uint32_t entries = 1, Sequence sequence = {},
           std::span<const std::byte> entry = {}) {
    alignas(8) std::array<std::byte, 256> buffer{};
    BatchBuilder builder(buffer, {.kind = kind, .first_sequence = sequence});
    while (builder.entry_count() < entries) ASSERT_TRUE(builder.append(entry));
    const BatchView batch = builder.finish();
    seal_batch(buffer, {Term(1), next_, 0, 1});
    counts_.add(batch);
    next_ = next_ + entries;
  }
  void add_data(std::uint32_t entries) { add(BatchKind::kData, entries); }
  void add_noop() { add(BatchKind::kNoop); }
  void add_lost(std::uint32_t entries) { add(BatchKind::kNoop, entries, kLostDataSequence); }
  void add_mark(std::uint64_t count) {
    add(BatchKind::kNoop, 1, kCountMarkSequence, std::as_bytes(std::span(&count, 1)));
  }
  void begin_after(std::uint64_t trimmed, std::optional<std::uint64_t> without_data) {
    counts_ = DataCounts(Index(trimmed), without_data, {Index(trimmed), Term(1)});
    next_ = Index(trimmed + 1);
  }

  DataCounts counts_;
  Index next_{1};
};

TEST_F(DataCountsTest, TenProducersWithOneRecordEachGetTheCounts0To9) {
  add_noop();
  for (std::uint64_t count = 0; count < 10; ++count) {
    add_noop();  // as its epoch
    EXPECT_EQ(counts_.before(next_), count);
    EXPECT_EQ(counts_.index_of(count), next_);
    add_data(1);
  }
  EXPECT_EQ(counts_.index_of(~std::uint64_t{0}), Index(~std::uint64_t{0})) << "it does not wrap";
}

TEST_F(DataCountsTest, AppendsTruncationsAndTrimsAgreeWithAListOfAllEntries) {
  std::mt19937 random(1);
  std::vector<std::uint64_t> before{0, 0};  // by index, up to the next one
  Index first(1);
  for (int step = 0; step < 3000; ++step) {
    const Index somewhere = first + random() % (next_ - first + 1);
    const auto choice = random() % 20;
    if (choice == 0) {
      counts_.truncate_from(next_ = somewhere);
      before.resize(next_.value() + 1);
    } else if (choice == 1) {
      counts_.trim_to(first = somewhere);
    } else {
      const bool counts = choice < 10;
      const auto entries = static_cast<std::uint32_t>(1 + random() % 3);
      choice == 2 ? add_lost(entries) : add(counts ? BatchKind::kData : BatchKind::kNoop, entries);
      for (std::uint32_t i = 0; i < entries; ++i) before.push_back(before.back() + counts);
    }
    ASSERT_EQ(counts_.trimmed(), before[first.value()]);
    ASSERT_EQ(counts_.before(Index{}), counts_.trimmed());
    for (Index index = first; index <= next_; index = index.next()) {
      const std::uint64_t count = before[index.value()];
      ASSERT_EQ(counts_.before(index), count) << step;
      if (index < next_ && before[index.value() + 1] == count) continue;
      ASSERT_EQ(counts_.index_of(count), index) << step;
    }
  }
}

TEST_F(DataCountsTest, OnlyACommittedMarkMakesTheStartStoreTheCount) {
  add_noop();
  add_data(3);
  EXPECT_EQ(counts_.without_data_below(Index(5), Index(4)), std::nullopt);
  add_mark(3);
  EXPECT_TRUE(counts_.is_counted());
  EXPECT_EQ(counts_.without_data_below(Index(5), Index(4)), std::nullopt);
  EXPECT_EQ(counts_.without_data_below(Index(5), Index(5)), 1u);
  counts_.truncate_from(Index(5));
  EXPECT_FALSE(counts_.is_counted());
}

TEST_F(DataCountsTest, NodesThatLostTheCountAtDifferentStartsAdoptThatOfTheMark) {
  // The log has no-ops at 1 to 10, and data from there on. The leader restarted after a trim to 15.
  for (const std::uint64_t trimmed : {0u, 12u, 14u, 18u}) {
    begin_after(trimmed, std::nullopt);
    if (trimmed == 0) add(BatchKind::kNoop, 10);
    add_data(static_cast<std::uint32_t>(Index(21) - next_));
    add_mark(20);
    add_data(2);
    EXPECT_EQ(counts_.before(Index(19)), 18u) << trimmed;
    EXPECT_EQ(counts_.before(next_), 22u) << trimmed;
    const Index first(trimmed + 1);
    const DataCounts restarted(first.prev(), counts_.without_data_below(first, next_), {});
    EXPECT_EQ(restarted.trimmed(), counts_.trimmed()) << trimmed;
  }
}

TEST_F(DataCountsTest, ALogThatHasTrimmedNoDataCountsFromZero) {
  EXPECT_EQ(DataCounts(Index(7), std::nullopt, {}).before(Index(9)), 1u);
}

TEST_F(DataCountsTest, AMarkDoesNotTakeBackWhatASalvageHasAdded) {
  add_data(2);
  add_lost(3);  // one of them was a no-op
  add_mark(4);
  EXPECT_EQ(counts_.before(next_), 5u);
  begin_after(5, counts_.without_data_below(Index(6), Index(6)));
  add_mark(4);
  EXPECT_EQ(counts_.before(next_), 5u);
}

TEST_F(DataCountsTest, NodesAdoptTheNextMarkAfterASalvageHasLostTheFirst) {
  // The log has no-ops at 1 to 4, and then data. One node restarted after a trim.
  for (const std::uint64_t trimmed : {0u, 6u}) {
    begin_after(trimmed, std::nullopt);
    if (trimmed == 0) add(BatchKind::kNoop, 4);
    add_data(static_cast<std::uint32_t>(Index(9) - next_));
    add_lost(1);
    add_mark(5);
    EXPECT_EQ(counts_.before(next_), 5u) << trimmed;
  }
}

TEST_F(DataCountsTest, TheStartOfACountedLogHasVersion7) {
  for (const bool has_state : {false, true}) {
    const Membership members{
        .config = {.retention = {5, 6}}, .has_state = has_state, .without_data = 3};
    const auto bytes = encode_remembered(members, ProducerTable(1), Index(9), {Index(8)}, 4096);
    std::array<std::uint64_t, 9> words{};
    ASSERT_EQ(bytes.size(), sizeof words);
    std::memcpy(words.data(), bytes.data(), sizeof words);
    EXPECT_EQ(words, (std::array<std::uint64_t, 9>{0, 7, 0, 0, 5, 6, 0, 3, has_state}));
    ProducerTable producers(1);
    const auto found = decode_remembered(bytes, producers);
    ASSERT_TRUE(found);
    EXPECT_EQ(found->members.without_data, 3u);
    EXPECT_EQ(found->members.has_state, has_state);
    for (std::size_t size = 1; size < bytes.size(); ++size) {
      EXPECT_FALSE(decode_remembered(std::span(bytes).first(size), producers)) << size;
    }
  }
}

}  // namespace
}  // namespace sluice::group
