// Which groups a request has created, in simulated clusters.
#include <gtest/gtest.h>

#include <cstdint>
#include <utility>

#include "tests/sim/placed_cluster.h"

namespace sluice::sim {
namespace {

class CreatedGroups : public PlacedCluster {
 protected:
  using Range = std::pair<std::uint32_t, std::uint32_t>;  // the first one, and the end

  Range create(std::uint64_t token, std::uint32_t count) {
    const client::MembersOutcome outcome =
        cluster_.change_members({.change = Change::kAddGroups, .token = token, .groups = count});
    return {outcome.first_created.value_or(GroupId(0)).value(), outcome.groups};
  }
};

TEST_F(CreatedGroups, ARetryGetsItsOwnGroupsAfterOtherCreationsAndRestarts) {
  start(3);
  EXPECT_EQ(create(11, 2), Range(2, 4));
  cluster_.change_members({.change = Change::kAddOffsetsGroup});
  EXPECT_EQ(create(12, 3), Range(5, 8));
  EXPECT_EQ(create(11, 2), Range(2, 4));

  for (Node* const each : nodes_) cluster_.restart(*each);
  EXPECT_EQ(create(0, 1), Range(8, 9));
  cluster_.leader_of(GroupId(0), nodes_).kill();
  EXPECT_EQ(create(11, 2), Range(2, 4));
  EXPECT_EQ(create(12, 3), Range(5, 8));
  EXPECT_EQ(cluster_.change_members({}).groups, 9u);
}

}  // namespace
}  // namespace sluice::sim
