// The verdict on a node, and what a new node waits for.
#include "engine/placement/arrival.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <vector>

#include "wire/fitness.h"

namespace sluice::placement::arrival_test {
namespace {

using catalogue::Fill;
using catalogue::State;
using enum Prospect;
using Numbers = std::initializer_list<std::uint32_t>;

std::string verdict_on(const Vitals& node) {
  const Fitness is = fitness_of(node);
  return std::string(is.works, 'w') + std::string(is.writes, 'e') + std::string(is.counts, 'c') +
         std::string(is.may_lead, 'l') + std::string(is.may_grow, 'g');
}

TEST(Fitness, EachFlawCostsItsOwnRights) {
  EXPECT_EQ(verdict_on({}), "weclg");
  EXPECT_EQ(verdict_on({.is_new = true}), "weclg");
  EXPECT_EQ(verdict_on({.is_absent = true}), "");
  EXPECT_EQ(verdict_on({.stops = true}), "");
  EXPECT_EQ(verdict_on({.disk_hangs = true}), "");
  EXPECT_EQ(verdict_on({.disk_is_full = true}), "w");
  EXPECT_EQ(verdict_on({.is_unproven = true}), "weg");
  EXPECT_EQ(verdict_on({.is_behind = true}), "weg");
  EXPECT_EQ(verdict_on({.disk_is_slow = true}), "wecg");
  EXPECT_EQ(verdict_on({.awaits_relief = true}), "wecl");
  EXPECT_EQ(verdict_on({.disk_bytes = 1000, .room_bytes = 49}), "wecl");
}

TEST(Fitness, TheBitsKeepTheirPlacesAndUnknownOnesAreIgnored) {
  EXPECT_EQ(bits_of({}), 1u);
  EXPECT_EQ(bits_of({.stops = true, .disk_is_full = true, .is_behind = true}), 0b0100'1011u);
  EXPECT_EQ(bits_of({.disk_hangs = true, .is_unproven = true}), 0b0010'0101u);
  EXPECT_EQ(bits_of({.disk_is_slow = true, .is_new = true}), 0b1001'0001u);
  EXPECT_EQ(bits_of(vitals_of(~0u)), 0x1FFu);
}

/// Nodes 1 to 3 vote, and node 4 has just joined.
class Arrival : public ::testing::Test {
 protected:
  Arrival() {
    for (std::uint32_t n = 1; n <= 4; ++n)
      members_.members.push_back({NodeId(n), "", n <= 3 ? State::kVoter : State::kLearner});
  }

  catalogue::Member& member(std::uint32_t node) { return members_.members.at(node - 1); }
  static std::vector<NodeId> ids(Numbers numbers) { return {numbers.begin(), numbers.end()}; }
  ArrivalJudge judge() {
    return {members_, [this](NodeId node) { return vitals_[node.value()]; }, is_automatic_};
  }
  Prospect everywhere(Numbers voters, Numbers outgoing = {}) {
    return judge().of({.voters = ids(voters), .outgoing = ids(outgoing)}, /*is_led=*/true);
  }
  Prospect placed(Numbers voters, Numbers wish) {
    return judge().of(GroupReport{.stamp = {Term(1), Index(1)},
                                  .leader = NodeId(1),
                                  .voters = ids(voters),
                                  .wish = ids(wish),
                                  .size_bytes = 100});
  }

  catalogue::Catalogue members_;
  std::map<std::uint32_t, Vitals> vitals_;
  bool is_automatic_ = true;
};

TEST_F(Arrival, ANewNodeWaitsForEachStepOfAVote) {
  EXPECT_EQ(everywhere({1, 2, 3}), kSettled);
  vitals_[3].is_absent = true;
  EXPECT_EQ(everywhere({1, 2, 3}), kAwaited);
  member(3).state = State::kLearner;
  member(4).state = State::kVoter;
  EXPECT_EQ(everywhere({1, 2, 3}), kUnderWay);
  EXPECT_EQ(everywhere({1, 2, 4}, {1, 2, 3}), kUnderWay);
  EXPECT_EQ(everywhere({1, 2, 4}), kSettled);
}

TEST_F(Arrival, ItWaitsForPlacedGroupsThatFitOnItsDisk) {
  EXPECT_EQ(placed({1, 2, 3}, {1, 2, 3}), kSettled);
  vitals_[3].disk_hangs = true;
  EXPECT_EQ(placed({1, 2, 3}, {1, 2, 3}), kAwaited);
  EXPECT_EQ(placed({1, 2, 3}, {1, 2, 4}), kUnderWay);
  EXPECT_EQ(placed({1, 2, 4}, {1, 2, 4}), kSettled);
  vitals_[4] = {.disk_bytes = 1000, .room_bytes = 299};
  EXPECT_EQ(placed({1, 2, 3}, {1, 2, 3}), kSettled);
}

TEST_F(Arrival, ItDoesNotWaitForWhatNoMoveImproves) {
  vitals_[3].disk_is_full = true;
  EXPECT_EQ(everywhere({1, 2, 3}), kSettled);
  vitals_[3].is_absent = member(3).in_maintenance = true;
  EXPECT_EQ(everywhere({1, 2, 3}), kSettled);
  member(3).in_maintenance = false;
  member(4).fill = Fill::kDrained;
  EXPECT_EQ(everywhere({1, 2, 3}), kSettled);
  member(4).fill = Fill::kFilled;
  is_automatic_ = false;
  EXPECT_EQ(everywhere({1, 2, 3}), kSettled);
  EXPECT_EQ(placed({1, 2, 3}, {1, 2, 3}), kSettled);
  member(3).state = State::kRemoved;
  EXPECT_EQ(placed({1, 2, 3}, {1, 2, 3}), kAwaited) << "the planner replaces a removed node";
}

TEST_F(Arrival, AStopWaitsOnlyForAQuorumThatASpareCanSave) {
  const auto holds_back = [this](std::uint32_t node, Numbers voters, Numbers outgoing = {}) {
    return judge().holds_back(NodeId(node), {.voters = ids(voters), .outgoing = ids(outgoing)});
  };
  EXPECT_FALSE(holds_back(1, {1, 2, 3}));
  vitals_[3].is_absent = true;
  EXPECT_TRUE(holds_back(1, {1, 2, 3}));
  EXPECT_FALSE(holds_back(4, {1, 2, 3}));
  member(3).in_maintenance = true;
  EXPECT_FALSE(holds_back(1, {1, 2, 3}));
  member(3).in_maintenance = false;
  vitals_[4].awaits_relief = true;
  EXPECT_FALSE(holds_back(1, {1, 2, 3})) << "the spare stops too";
  vitals_[4] = {};
  member(3).state = State::kLearner;
  member(4).state = State::kVoter;
  EXPECT_TRUE(holds_back(1, {1, 2, 4}, {1, 2, 3}));
  EXPECT_FALSE(holds_back(1, {1, 2, 4}));
  vitals_[2].is_absent = true;
  EXPECT_FALSE(holds_back(1, {1, 2, 3})) << "the quorum is lost already";
}

TEST_F(Arrival, TheThirdNodeWaitsForThreeVoters) {
  member(2).state = State::kLearner;
  member(3).state = State::kRemoved;
  EXPECT_EQ(everywhere({1}), kAwaited);
  vitals_[2].is_absent = true;
  EXPECT_EQ(everywhere({1}), kSettled);
}

TEST_F(Arrival, AGroupWithoutALeaderMayHaveOtherVotersByNow) {
  EXPECT_EQ(judge().of({.voters = ids({1, 2, 3})}, /*is_led=*/false), kAwaited);
  EXPECT_EQ(judge().of(GroupReport{.voters = ids({1, 2, 3})}), kAwaited);
}

}  // namespace
}  // namespace sluice::placement::arrival_test
