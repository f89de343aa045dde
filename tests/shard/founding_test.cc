// engine/shard/founding: when a new cluster begins.
#include "engine/shard/cluster/founding.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::shard::founding_test {
namespace {

using replication::FoundingWord;

constexpr NodeId kSelf(1);
constexpr NodeId kOther(2);
constexpr NodeId kLast(3);
constexpr std::uint64_t kOwn = 77;  // the checksum of the directories that this node remembers

class FoundingTest : public testing::Test {
 protected:
  /// What a founder says that does not take part either.
  void hear(NodeId founder, std::uint64_t directories) {
    founding_.hear(founder, kOwn, FoundingWord{.directories = directories});
  }
  bool begins(std::uint64_t own = kOwn) { return founding_.begin_if_all_know(own, founders_); }

  const std::vector<NodeId> founders_{kSelf, kOther, kLast};
  Founding founding_{kSelf, /*takes_part=*/false};
};

TEST_F(FoundingTest, BeginsWhenAllFoundersRememberTheSameDirectories) {
  EXPECT_FALSE(begins());
  hear(kOther, kOwn);
  EXPECT_FALSE(begins());
  EXPECT_EQ(founding_.missing(founders_), std::vector{kLast});
  hear(kLast, kOwn);
  EXPECT_TRUE(begins());
  EXPECT_TRUE(founding_.began_here());
}

TEST_F(FoundingTest, S103_AFounderThatKnowsOtherDirectoriesDoesNotCount) {
  hear(kOther, kOwn);
  hear(kLast, kOwn + 1);
  EXPECT_FALSE(begins());
}

TEST_F(FoundingTest, DoesNotBeginBeforeTheOwnMemoryIsDurable) {
  for (const NodeId founder : {kOther, kLast}) founding_.hear(founder, /*own=*/0, {});
  EXPECT_FALSE(begins(/*own=*/0));
  EXPECT_EQ(founding_.missing(founders_), (std::vector{kOther, kLast}));
}

TEST_F(FoundingTest, OneThatTakesPartAlreadyIsEnough) {
  founding_.hear(kOther, kOwn, FoundingWord{.directories = kOwn, .takes_part = true});
  EXPECT_TRUE(founding_.takes_part());
}

TEST_F(FoundingTest, ANodeWithALogHasNotBegunHere) {
  const Founding restarted(kSelf, /*takes_part=*/true);
  EXPECT_TRUE(restarted.takes_part());
  EXPECT_FALSE(restarted.began_here());
}

}  // namespace
}  // namespace sluice::shard::founding_test
