#include "tools/listeners/kafka/data/copies.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <utility>

namespace sluice::kafka::copies_test {
namespace {

class KafkaCopies : public ::testing::Test {
 protected:
  void await(char batch, std::uint32_t count = 5) {
    copies_.await(view_.group, count, [this, batch](bool has_enough) {
      (has_enough ? acknowledged_ : failed_) += batch;
    });
  }
  void answer(Errc code) {
    ASSERT_EQ(asked_.size(), 1u);
    const auto done = std::move(asked_.front().second);
    asked_.pop_front();
    done(code);
  }

  GroupView view_{.group = GroupId(3),
                  .voter_slots = {NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)},
                  .able_voters = 5};
  std::deque<std::pair<std::uint32_t, std::function<void(Errc)>>> asked_;
  std::string acknowledged_, failed_;
  Copies copies_{[this](GroupId, std::uint32_t count, std::function<void(Errc)> done) {
    asked_.emplace_back(count, std::move(done));
  }};
};

TEST_F(KafkaCopies, ABatchNeedsAsManyAbleVotersAsCopies) {
  view_.able_voters = 4;
  EXPECT_TRUE(copies_.can_reach(view_, 4));
  EXPECT_FALSE(copies_.can_reach(view_, 5));
  EXPECT_FALSE(Copies::exceeds_majority(view_, 3));
  EXPECT_TRUE(Copies::exceeds_majority(view_, 4));
}

TEST_F(KafkaCopies, AnAnswerCountsOnlyForBatchesBeforeItsQuestion) {
  await('a');
  await('b');
  await('c', 4);
  answer(Errc::kOk);
  EXPECT_EQ(acknowledged_, "a");
  EXPECT_EQ(asked_.at(0).first, 5u);
  answer(Errc::kNotLeader);
  EXPECT_EQ(failed_, "bc");
  EXPECT_TRUE(asked_.empty());
}

TEST_F(KafkaCopies, AfterATimeOutBatchesAreRefusedUntilTheReplicaHasCaughtUp) {
  await('a');
  await('b');
  for (int i = 0; i < 2; ++i) {
    answer(Errc::kTimeout);
    EXPECT_EQ(failed_, "ab");
    EXPECT_FALSE(copies_.can_reach(view_, 5));
    EXPECT_TRUE(copies_.can_reach(view_, 4));
  }
  answer(Errc::kOk);
  EXPECT_TRUE(copies_.can_reach(view_, 5));
  EXPECT_TRUE(asked_.empty() && acknowledged_.empty());
}

TEST_F(KafkaCopies, ALoweredOptionDoesNotWaitForTheOldOne) {
  await('a');
  answer(Errc::kTimeout);
  await('b', 4);
  answer(Errc::kTimeout);
  EXPECT_EQ(asked_.at(0).first, 4u);
  answer(Errc::kOk);
  EXPECT_EQ(acknowledged_, "b");
}

}  // namespace
}  // namespace sluice::kafka::copies_test
