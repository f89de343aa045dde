// engine/group/retention: what stays of a log when nobody trims it.
#include "engine/group/retention.h"

#include <gtest/gtest.h>

#include <vector>

#include "engine/group/node_retention.h"
#include "tests/group/lone_node.h"

namespace sluice::group {
namespace {

constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::uint64_t kStart = 1'800'000'000 * kSecond;
constexpr std::uint32_t kBatchBytes = 1000;

TEST(NodeRetention, EachLimitIsTheStrictestThatAMajorityAccepts) {
  const auto agreed = [](const std::vector<Retention>& options) {
    std::vector<NodeId> voters;
    for (std::uint32_t id = 0; id < options.size(); ++id) voters.emplace_back(id);
    return retention_of_majority(voters, [&](NodeId node) { return options[node.value()]; });
  };
  EXPECT_EQ(agreed({{5, 7}}), (Retention{5, 7}));
  EXPECT_EQ(agreed({{5, 7}, {6, 0}}), (Retention{6, 0}));
  EXPECT_EQ(agreed({{1, 1}, kNoLimits, kNoLimits}), kNoLimits);
  EXPECT_EQ(agreed({kNoLimits, {5, 7}, {5, 7}}), (Retention{5, 7}));
  EXPECT_EQ(agreed({{9, 7}, {1, 0}, {5, 2}}), (Retention{5, 7}));
  EXPECT_EQ(laxer_of({5, 0}, {7, 3}), (Retention{7, 0}));
  EXPECT_EQ(laxer_of({9, 4}, {7, 0}), (Retention{9, 0}));
}

/// One batch of one entry a second.
segments::GroupIndex log_of(std::uint64_t batches, BatchKind kind = BatchKind::kData) {
  segments::GroupIndex log;
  for (std::uint64_t i = 1; i <= batches; ++i) {
    log.append({.first_index = Index(i),
                .header_checksum = i,
                .term = Term(1),
                .location = {ChunkSeq(i), Epoch(1), 0, kBatchBytes},
                .entry_count = 1,
                .kind = kind},
               kStart + i * kSecond);
  }
  return log;
}

constexpr std::uint64_t at(std::uint64_t second) { return kStart + second * kSecond; }

TEST(Retention, TheNewestBytesStayAndUpToASixteenthMore) {
  const auto log = log_of(100);
  const auto first = [&](std::uint64_t bytes) {
    return first_retained(log, log.last_index(), {bytes, Retention::kAll}, std::nullopt);
  };
  EXPECT_EQ(first(Retention::kAll), Index(1));
  EXPECT_EQ(first(100 * kBatchBytes), Index(1));
  EXPECT_EQ(first(95 * kBatchBytes), Index(1)) << "a trim for each batch would be too many";
  EXPECT_EQ(first(90 * kBatchBytes), Index(11));
  EXPECT_EQ(first(90 * kBatchBytes - 1), Index(11)) << "never less than that";
  EXPECT_EQ(first(1), Index(100));
}

TEST(Retention, WhatIsOlderGoesIfTheTimeIsKnown) {
  const auto log = log_of(100);
  const Retention rule{Retention::kAll, 32 * kSecond};
  EXPECT_EQ(first_retained(log, log.last_index(), rule, at(101)), Index(68));
  EXPECT_EQ(first_retained(log, log.last_index(), rule, at(99) + kSecond / 2), Index(67))
      << "after a start, the stamp 67 can stand for 67.9";
  EXPECT_EQ(first_retained(log, log.last_index(), rule, std::nullopt), Index(1));
  EXPECT_EQ(first_retained(log, log.last_index(), rule, at(33)), Index(1));
  EXPECT_EQ(first_retained(log, log.last_index(), rule, at(200)), Index(101));
}

TEST(Retention, OnlyCommittedEntriesGo) {
  const auto log = log_of(100);
  EXPECT_EQ(first_retained(log, Index(10), {1, Retention::kAll}, std::nullopt), Index(11));
  EXPECT_EQ(first_retained(log, Index(10), {Retention::kAll, kSecond}, at(200)), Index(11));
}

TEST(Retention, WhatTheClusterAppendedForItselfIsNotWorthATrim) {
  const auto log = log_of(100, BatchKind::kNoop);
  EXPECT_EQ(first_retained(log, log.last_index(), {Retention::kAll, kSecond}, at(200)), Index(1));
}

TEST(Retention, ManyNotesGoAlthoughNoDataIsAmongThem) {
  const auto log = log_of(2000, BatchKind::kNoop);
  const Index last = log.last_index();
  EXPECT_EQ(first_retained(log, last, {Retention::kAll, kSecond}, at(3000)), Index(2001));
  EXPECT_EQ(first_retained(log, last, {100 * kBatchBytes, Retention::kAll}, {}), Index(1901));
}

TEST(Retention, ARuleHoldsWhenItIsCommittedAndAfterARestart) {
  LoneNode node;
  node.lead();
  const Retention rule{.bytes = 5000, .age_ns = Retention::kAll};
  ASSERT_EQ(node.groups().propose_retention(node.group(), rule).answer, Proposed::Answer::kPlaced);
  node.groups().apply_trims(node.group());
  EXPECT_EQ(node.group().config.retention, Retention{}) << "not committed yet";
  // A second one that leaves a part open builds on the first.
  const Retention age{.bytes = Retention::kAsBefore, .age_ns = 7 * kSecond};
  ASSERT_EQ(node.groups().propose_retention(node.group(), age).answer, Proposed::Answer::kPlaced);
  node.commit_all();
  node.groups().apply_trims(node.group());
  const Retention both{5000, 7 * kSecond};
  EXPECT_EQ(node.group().config.retention, both);

  node.start();
  node.lead();
  node.groups().apply_trims(node.group());
  EXPECT_EQ(node.group().config.retention, both) << "from the log";

  // The entry itself is trimmed away: the trim remembers it.
  const Index end = node.group().raft.commit_index().next();
  ASSERT_EQ(node.groups().propose_trim(node.group(), end).answer, Proposed::Answer::kPlaced);
  node.commit_all();
  node.groups().apply_trims(node.group());
  node.write();
  node.start();
  EXPECT_EQ(node.group().config.retention, both) << "from what the log's start remembers";
}

}  // namespace
}  // namespace sluice::group
