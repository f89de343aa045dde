// engine/catalogue/next_step: how a group comes to the members that the catalogue names.
#include "engine/catalogue/next_step.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::catalogue::next_step_test {
namespace {

using Kind = Step::Kind;

std::vector<NodeId> nodes(std::initializer_list<std::uint32_t> ids) {
  std::vector<NodeId> all;
  for (const std::uint32_t id : ids) all.emplace_back(id);
  return all;
}

Catalogue wanted(std::initializer_list<std::uint32_t> voters,
                 std::initializer_list<std::uint32_t> learners = {}) {
  Catalogue catalogue;
  for (std::uint32_t id = 1; id < 10; ++id) {
    const auto is_in = [id](const auto& list) {
      return std::find(list.begin(), list.end(), id) != list.end();
    };
    if (is_in(voters)) catalogue.members.push_back({NodeId(id), "", State::kVoter});
    if (is_in(learners)) catalogue.members.push_back({NodeId(id), "", State::kLearner});
  }
  return catalogue;
}

Step step(const raft::Configuration& now, const Catalogue& catalogue, bool caught_up) {
  return next_step(now, catalogue, [caught_up](NodeId) { return caught_up; });
}

TEST(NextStep, NothingIsLeftWhenTheMembersAreTheSameInAnyOrder) {
  EXPECT_EQ(step({.voters = nodes({3, 1, 2})}, wanted({1, 2, 3}), false).kind, Kind::kDone);
}

TEST(NextStep, WhoShallVoteCopiesFirstAndThenTakesThePlaceInOneChange) {
  const Catalogue catalogue = wanted({1, 2, 4});
  raft::Configuration now{.voters = nodes({1, 2, 3})};
  Step next = step(now, catalogue, false);
  ASSERT_EQ(next.kind, Kind::kChange);
  EXPECT_EQ(next.voters, nodes({1, 2, 3}));
  EXPECT_EQ(next.learners, nodes({4}));

  now.learners = next.learners;
  next = step(now, catalogue, false);
  EXPECT_EQ(next.kind, Kind::kWait);
  EXPECT_EQ(next.waits_for, NodeId(4));

  next = step(now, catalogue, true);
  ASSERT_EQ(next.kind, Kind::kChange);
  EXPECT_EQ(next.voters, nodes({1, 2, 4}));
  EXPECT_TRUE(next.learners.empty());
}

TEST(NextStep, ANewVoterThatIsNoLearnerYetIsNotTakenForOneThatCaughtUp) {
  const Step next = step({.voters = nodes({1})}, wanted({1, 2}), true);
  ASSERT_EQ(next.kind, Kind::kChange);
  EXPECT_EQ(next.voters, nodes({1}));
  EXPECT_EQ(next.learners, nodes({2}));
}

TEST(NextStep, ARemovalAloneWaitsForNobody) {
  const Step next = step({.voters = nodes({1, 2, 3})}, wanted({1, 2}), false);
  ASSERT_EQ(next.kind, Kind::kChange);
  EXPECT_EQ(next.voters, nodes({1, 2}));
}

TEST(NextStep, OtherLearnersComeAndGoMeanwhile) {
  const Step next =
      step({.voters = nodes({1, 2, 3}), .learners = nodes({4, 5})}, wanted({1, 2, 4}, {6}), false);
  ASSERT_EQ(next.kind, Kind::kChange);
  EXPECT_EQ(next.voters, nodes({1, 2, 3}));
  EXPECT_EQ(next.learners, nodes({6, 4}));
}

}  // namespace
}  // namespace sluice::catalogue::next_step_test
