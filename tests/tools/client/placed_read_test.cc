#include "tools/client/placed_read.h"

#include <gtest/gtest.h>

#include <vector>

#include "tools/cli/json.h"

namespace sluice::tools {
namespace {

using client::ReadLevel;

/// The answer of a node that has committed the entries up to `commit`, to a read from `from`.
client::ReadOutcome answer(std::uint64_t commit, std::uint64_t from) {
  client::ReadOutcome outcome;
  outcome.commit_index = Index(commit);
  outcome.first_index = Index(1);
  for (std::uint64_t index = from; index <= commit; ++index) {
    client::Entry& entry = outcome.entries.emplace_back();
    entry.index = Index(index);
  }
  return outcome;
}

TEST(PlacedRead, APositionBeyondTheEndIsRefusedOnceAMajorityHasSaidWhereTheEndIs) {
  PlacedRead read({.from = Index(20), .wait_ms = 1000, .level = ReadLevel::kCommitted}, Index(0));
  EXPECT_EQ(read.question().wait_ms, 0u) << "a node that waits would skip what comes before";
  EXPECT_FALSE(read.take(answer(7, 20)));
  EXPECT_EQ(read.question().level, ReadLevel::kLinearizable);
  EXPECT_EQ(read.question().wait_ms, 0u);
  const std::optional<Json> told = read.take(answer(7, 20));
  ASSERT_TRUE(told);
  EXPECT_EQ((*told)["ok"], false);
  EXPECT_EQ((*told)["code"], "conflict");
  EXPECT_EQ((*told)["commit_index"], 7);
}

TEST(PlacedRead, ANodeThatIsBehindIsNotTheEndOfTheLog) {
  PlacedRead read({.from = Index(8), .level = ReadLevel::kCommitted}, Index(0));
  EXPECT_FALSE(read.take(answer(3, 8)));
  const std::optional<Json> told = read.take(answer(7, 8));
  ASSERT_TRUE(told);
  EXPECT_EQ((*told)["ok"], true);
  EXPECT_TRUE((*told)["entries"].empty());
}

TEST(PlacedRead, WithoutAMajorityTheNodeThatAnsweredCounts) {
  PlacedRead read({.from = Index(8), .level = ReadLevel::kCommitted}, Index(0));
  EXPECT_FALSE(read.take(answer(3, 8)));
  client::ReadOutcome silence;
  silence.code = Errc::kTimeout;
  const std::optional<Json> told = read.take(silence);
  ASSERT_TRUE(told);
  EXPECT_EQ((*told)["ok"], true);
  EXPECT_EQ((*told)["commit_index"], 3);
}

TEST(PlacedRead, ReadingOnCostsNoFurtherQuestion) {
  PlacedRead next({.from = Index(8), .wait_ms = 1000, .level = ReadLevel::kCommitted}, Index(7));
  EXPECT_EQ(next.question().wait_ms, 1000u);
  EXPECT_TRUE(next.take(answer(9, 8)));
  PlacedRead first({.from = Index(8), .wait_ms = 1000, .level = ReadLevel::kCommitted}, Index(0));
  EXPECT_FALSE(first.take(answer(7, 8)));
  EXPECT_EQ(first.question().wait_ms, 1000u) << "the place is sound: now the node may wait";
  EXPECT_EQ(first.question().level, ReadLevel::kCommitted);
  EXPECT_TRUE(first.take(answer(7, 8))) << "nothing came";
}

}  // namespace
}  // namespace sluice::tools
