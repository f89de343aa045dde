// engine/group/dirty_groups.h: each dirty group gets one visit, early or at the end of the round.
#include "engine/group/dirty_groups.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <vector>

namespace sluice::group {
namespace dirty_groups_test {

using Ids = std::vector<std::uint32_t>;

/// Two groups gather before an offer. Those with an odd number decline it.
class DirtyGroupsTest : public testing::Test {
 protected:
  DirtyGroupsTest() {
    for (std::uint32_t id = 0; id < 8; ++id) {
      groups_.emplace_back(GroupId(id), raft::Options{.self = NodeId(1), .voters = {NodeId(1)}},
                           raft::HardState{}, raft::LogView(), segments::GroupIndex(),
                           ProducerTable(1));
    }
    dirty_.set_early_visits({.count = 2,
                             .accepts = [](Group& group) { return group.id.value() % 2 == 0; },
                             .visit = [this](Group& group) { visit(group); }});
  }
  void visit(Group& group) {
    visited_.push_back(group.id.value());
    if (during_visit_) std::exchange(during_visit_, nullptr)();
  }
  /// These two return the groups that they have visited.
  Ids loop_over(const Ids& ids) {
    for (const std::uint32_t id : ids) {
      dirty_.add(groups_[id]);
      dirty_.offer();
    }
    return std::exchange(visited_, {});
  }
  Ids drain() {
    dirty_.drain(/*are_cold=*/true, [this](Group& group) { visit(group); });
    return std::exchange(visited_, {});
  }

  std::deque<Group> groups_;
  DirtyGroups dirty_;
  Ids visited_;
  std::function<void()> during_visit_;
};

TEST_F(DirtyGroupsTest, AGroupThatDeclinesWaitsForTheEndOfTheRound) {
  EXPECT_EQ(loop_over({1, 2, 4, 3, 1, 6}), (Ids{2, 4}));
  EXPECT_EQ(drain(), (Ids{1, 3, 6}));
  EXPECT_EQ(loop_over({2, 4}), (Ids{2, 4}));
  EXPECT_EQ(drain(), Ids{});
}

TEST_F(DirtyGroupsTest, TheItemsOfOneGroupShareAVisit) {
  EXPECT_EQ(loop_over({2, 2, 2, 2}), Ids{});
  EXPECT_EQ(drain(), Ids{2});
}

TEST_F(DirtyGroupsTest, AGroupThatAnEarlyVisitMakesDirtyIsVisitedLater) {
  during_visit_ = [this] {
    for (const std::uint32_t id : {2u, 6u}) dirty_.add(groups_[id]);
    dirty_.offer();
  };
  EXPECT_EQ(loop_over({2, 3}), Ids{2});
  EXPECT_EQ(drain(), (Ids{3, 2, 6}));
}

TEST_F(DirtyGroupsTest, NoEarlyVisitRunsInsideOfTheLastOnes) {
  dirty_.add(groups_[1]);
  during_visit_ = [this] {
    for (const std::uint32_t id : {3u, 4u}) dirty_.add(groups_[id]);
    dirty_.offer();
  };
  EXPECT_EQ(drain(), (Ids{1, 3, 4}));
}

TEST_F(DirtyGroupsTest, AGroupThatLeavesGetsNoVisit) {
  EXPECT_EQ(loop_over({1, 3, 5, 7}), Ids{});
  groups_[1].leaves = groups_[5].leaves = true;
  dirty_.let_groups_go();
  EXPECT_EQ(loop_over({2}), Ids{2});
  EXPECT_EQ(drain(), (Ids{3, 7}));
}

}  // namespace dirty_groups_test
}  // namespace sluice::group
