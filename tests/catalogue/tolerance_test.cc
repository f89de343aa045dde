// The failure tolerance of a service, by examples and against each set of failed nodes.
#include "engine/placement/tolerance.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <initializer_list>
#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::placement::tolerance_test {
namespace {

using Ids = std::vector<NodeId>;

Ids ids(std::initializer_list<std::uint32_t> numbers) {
  Ids all;
  for (const std::uint32_t number : numbers) all.emplace_back(number);
  return all;
}

/// One node for each letter, which is its zone. '-' stands for none.
std::vector<Node> nodes_in(std::string_view zones) {
  std::vector<Node> nodes;
  for (const char zone : zones) {
    nodes.push_back({NodeId(static_cast<std::uint32_t>(nodes.size() + 1)),
                     zone == '-' ? "" : std::string(1, zone)});
  }
  return nodes;
}

Tolerance with_placed(std::string_view zones, const Ids& voters, const Ids& placed,
                      const Listens& listens = {}) {
  const Quorum group{GroupId(1), placed, {}, placed.size()};
  return tolerance_of(nodes_in(zones), voters, {&group, 1}, listens);
}

TEST(FailureTolerance, ThreeVotersTolerateOneNodeAndOnlyNamedZonesCount) {
  EXPECT_EQ(tolerance_of(nodes_in("abc"), ids({1, 2, 3}), {}), (Tolerance{1, true}));
  EXPECT_EQ(tolerance_of(nodes_in("---"), ids({1, 2, 3}), {}), (Tolerance{1, false}));
  EXPECT_EQ(tolerance_of(nodes_in("aab"), ids({1, 2, 3}), {}), (Tolerance{1, false}));
}

TEST(FailureTolerance, ANodeThatIsDownLowersItWithoutAFinding) {
  std::vector<Node> nodes = nodes_in("abc");
  nodes[2].is_up = false;
  EXPECT_EQ(tolerance_of(nodes, ids({1, 2, 3}), {}), (Tolerance{0, false}));
}

TEST(FailureTolerance, ASoleVoterIsAFindingFromThreeFilledNodesOn) {
  std::vector<Node> nodes = nodes_in("---");
  EXPECT_TRUE(tolerance_of(nodes, ids({3}), {}).has_sole_voter);
  EXPECT_EQ(tolerance_of(nodes, ids({2, 3}), {}), (Tolerance{0, false, /*voters_wanted=*/3}));
  nodes[0].is_fit = false;
  EXPECT_FALSE(tolerance_of(nodes, ids({3}), {}).is_weak());
}

TEST(FailureTolerance, AGroupThatHasNotFollowedTheMembersYetCountsWithItsOwnVoters) {
  const Ids one = ids({1}), all = ids({1, 2, 3});
  const Quorum alone{GroupId(0), one}, joint{GroupId(0), all, one};
  EXPECT_TRUE(tolerance_of(nodes_in("---"), all, {&alone, 1}).has_sole_voter);
  EXPECT_EQ(tolerance_of(nodes_in("---"), all, {&joint, 1}), (Tolerance{0, false}));
}

TEST(FailureTolerance, FiveReplicasNeedFiveVoters) {
  const Ids five = ids({1, 2, 3, 4, 5});
  EXPECT_EQ(with_placed("-----", ids({1, 2, 3}), five), (Tolerance{1, false, 5}));
  EXPECT_EQ(with_placed("-----", five, five), (Tolerance{2, false}));
}

TEST(FailureTolerance, TheZoneOfHalfTheVotersIsAFindingAmongThreeZones) {
  EXPECT_TRUE(with_placed("aaabc", ids({1, 2, 3}), ids({3, 4, 5})).needs_zone_of_voters);
  EXPECT_TRUE(with_placed("aaabc", ids({1, 2, 4, 5}), ids({3, 4, 5})).needs_zone_of_voters);
  EXPECT_EQ(with_placed("aaabc", ids({1, 4, 5}), ids({3, 4, 5})), (Tolerance{1, true}));
  EXPECT_TRUE(with_placed("aaabc", ids({1, 4, 5}), ids({2, 3, 4})).needs_zone_of_group);
  EXPECT_FALSE(with_placed("aaabb", ids({1, 2, 3}), ids({2, 3, 4})).is_weak());
}

TEST(FailureTolerance, AGroupNeedsAListenerAmongItsOwnVoters) {
  const auto up_to = [](std::uint32_t last) {
    return [last](NodeId node, GroupId) { return node.value() <= last; };
  };
  const Ids voters = ids({1, 2, 3}), placed = ids({3, 4, 5});
  const Tolerance few = with_placed("-----", voters, placed, up_to(3));
  EXPECT_EQ(few.nodes, 0u);
  EXPECT_TRUE(few.lacks_listeners);
  EXPECT_EQ(with_placed("-----", voters, placed, up_to(4)), (Tolerance{1, false}));
}

TEST(FailureTolerance, AGroupWithUnknownVotersToleratesNothing) {
  EXPECT_EQ(with_placed("abc", ids({1, 2, 3}), {}), (Tolerance{0, false}));
}

/// Sets of nodes are masks, with bit n - 1 for node n.
class RandomService {
 public:
  explicit RandomService(std::uint32_t seed) : random_(seed) {
    const std::size_t count = 1 + random_() % 8;
    std::string zones;
    for (std::size_t i = 0; i < count; ++i) zones += "abcd-"[random_() % 5];
    nodes = nodes_in(zones);
    for (Node& node : nodes) node.is_up = random_() % 8 != 0;
    voters_ = some();
    placed_ = some();
    if (random_() % 4 == 0) outgoing_ = some();
    listeners_ = random_() % 2 == 0 ? ~0u : mask_of(some());
  }

  [[nodiscard]] Tolerance tolerance() const {
    const Quorum group{GroupId(1), placed_, outgoing_, placed_.size()};
    return tolerance_of(nodes, voters_, {&group, 1}, [this](NodeId node, GroupId) {
      return (mask_of({node}) & listeners_) != 0;
    });
  }

  [[nodiscard]] bool serves_without(unsigned failed) const {
    for (const Node& node : nodes) failed |= node.is_up ? 0 : mask_of({node.id});
    const auto has_majority = [failed](const Ids& all) {
      return all.empty() || 2 * std::popcount(mask_of(all) & ~failed) > std::ssize(all);
    };
    return has_majority(voters_) && has_majority(placed_) && has_majority(outgoing_) &&
           (mask_of(placed_) & listeners_ & ~failed) != 0;
  }

  [[nodiscard]] unsigned zone_of(const Node& one) const {
    unsigned mask = 0;
    for (const Node& node : nodes) mask |= share_zone(one, node) ? mask_of({node.id}) : 0;
    return mask;
  }

  std::vector<Node> nodes;

 private:
  static unsigned mask_of(const Ids& all) {
    unsigned mask = 0;
    for (const NodeId id : all) mask |= 1u << (id.value() - 1);
    return mask;
  }
  Ids some() {
    Ids chosen;
    while (chosen.empty()) {
      for (const Node& node : nodes) {
        if (random_() % 4 != 0) chosen.push_back(node.id);
      }
    }
    return chosen;
  }

  std::mt19937 random_;
  Ids voters_, placed_, outgoing_;
  unsigned listeners_ = 0;
};

TEST(FailureTolerance, IsExactlyWhatEachSetOfFailuresShows) {
  for (std::uint32_t seed = 1; seed <= 3000; ++seed) {
    const RandomService service(seed);
    int fewest_fatal = 64;
    for (unsigned failed = 0; failed < 1u << service.nodes.size(); ++failed) {
      if (!service.serves_without(failed))
        fewest_fatal = std::min(fewest_fatal, std::popcount(failed));
    }
    const bool has_zones =
        std::ranges::any_of(service.nodes, [](const Node& node) { return !node.zone.empty(); });
    const bool survives_zones = std::ranges::all_of(service.nodes, [&](const Node& node) {
      return service.serves_without(service.zone_of(node));
    });
    const Tolerance tolerance = service.tolerance();
    ASSERT_EQ(static_cast<int>(tolerance.nodes), std::max(fewest_fatal - 1, 0)) << "seed " << seed;
    ASSERT_EQ(tolerance.zone, has_zones && survives_zones) << "seed " << seed;
  }
}

}  // namespace
}  // namespace sluice::placement::tolerance_test
