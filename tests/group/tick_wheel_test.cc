// engine/group/tick_wheel.h: each group is visited once, at its earliest deadline.
#include "engine/group/tick_wheel.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::group {
namespace {

class TickWheelTest : public testing::Test {
 protected:
  using Ticks = std::vector<std::uint32_t>;

  /// Returns the ticks of two whole turns at which a group was visited.
  Ticks visits() {
    Ticks ticks;
    for (std::uint32_t tick = 0; tick < 2 * TickWheel::kSlots; ++tick)
      wheel_.turn(/*are_cold=*/true, [&](Group&) { ticks.push_back(tick); });
    EXPECT_EQ(wheel_.size(), 0u);
    return ticks;
  }
  static Group make(std::uint32_t id) {
    return {GroupId(id),     {.self = NodeId(1), .voters = {NodeId(1)}},  {},
            raft::LogView(), segments::GroupIndex(segments::TrimPoint{}), ProducerTable(1)};
  }

  Group one_ = make(1), other_ = make(2);
  TickWheel wheel_;
};

TEST_F(TickWheelTest, TheEarliestDeadlineCounts) {
  for (const std::uint32_t skipped : {8u, 3u, 5u, 3u}) wheel_.add(one_, skipped);
  EXPECT_EQ(wheel_.size(), 1u);
  EXPECT_EQ(visits(), Ticks{3});
}

TEST_F(TickWheelTest, AGroupThatReturnsToASlotThatItLeftIsVisitedOnce) {
  wheel_.add(one_, 4);
  wheel_.add(one_, 0);
  wheel_.turn(false, [this](Group& group) { wheel_.add(group, 3); });
  EXPECT_EQ(visits(), Ticks{3});
}

TEST_F(TickWheelTest, ADeadlineBeyondTheWheelComesEarlier) {
  wheel_.add(one_, 0);
  wheel_.turn(false, [this](Group& group) { wheel_.add(group, 1000); });
  EXPECT_EQ(visits(), Ticks{TickWheel::kSlots - 2});
}

TEST_F(TickWheelTest, AVisitDoesNotPostponeAnotherGroupOfItsTick) {
  wheel_.add(one_, 0);
  wheel_.add(other_, 0);
  std::size_t count = 0;
  wheel_.turn(false, [&](Group&) {
    if (++count == 1) wheel_.add(other_, 5);
  });
  EXPECT_EQ(count, 2u);
  EXPECT_EQ(visits(), Ticks{});
}

TEST_F(TickWheelTest, AGroupThatOnlySkippedTicksCanBeSpared) {
  wheel_.add(one_, 0);
  wheel_.turn(false, [this](Group& group) { wheel_.add(group, 8); });
  wheel_.add(one_, 4);
  wheel_.add(other_, 4);
  wheel_.spare(one_);
  EXPECT_FALSE(one_.awake);
  EXPECT_EQ(visits(), Ticks{4});
}

TEST_F(TickWheelTest, AGroupThatAskedForTheNextTickIsNotSpared) {
  wheel_.add(one_, 1);
  wheel_.turn(false, [](Group&) { FAIL(); });
  wheel_.add(one_, 0);  // the deadline that it has already
  wheel_.spare(one_);
  EXPECT_EQ(visits(), Ticks{0});
}

TEST_F(TickWheelTest, AGroupThatLeavesIsInNoSlot) {
  wheel_.add(one_, 6);
  wheel_.add(one_, 1);
  wheel_.add(other_, 6);
  one_.leaves = true;
  wheel_.let_groups_go();
  EXPECT_EQ(visits(), Ticks{6});
}

}  // namespace
}  // namespace sluice::group
