#include "tools/monitor/readiness.h"

#include <gtest/gtest.h>

#include <initializer_list>

namespace sluice::tools {
namespace {

bool is_ready_with(Readiness& readiness, std::initializer_list<Figure> ones) {
  Figures figures;
  for (const Figure figure : ones) figures.add(figure, 1);
  return readiness.judge(figures).ready;
}

TEST(Readiness, AnExpiredNodeIsReadyUntilAValidOneHasItsGroups) {
  using enum Figure;
  Readiness node(0);
  EXPECT_TRUE(is_ready_with(node, {kCertificateExpired}));
  EXPECT_TRUE(is_ready_with(node, {kCertificateExpired, kValidVoterConnected, kGroupsLed}));
  EXPECT_FALSE(is_ready_with(node, {kCertificateExpired, kValidVoterConnected}));
  EXPECT_FALSE(is_ready_with(node, {kCertificateExpired, kValidVoterConnected, kGroupsLed}))
      << "it won an election";
  EXPECT_TRUE(is_ready_with(node, {kCertificateExpired, kGroupsLed})) << "the valid node is gone";
  EXPECT_TRUE(is_ready_with(node, {kValidVoterConnected})) << "it has a new certificate";
  EXPECT_FALSE(is_ready_with(node, {kCertificateExpired, kMajorityMissing}));
}

TEST(Readiness, ARefusalCountsOnlyUntilTheNodeServes) {
  using enum Figure;
  Readiness node(0);
  EXPECT_FALSE(is_ready_with(node, {kPeersRefused, kMajorityMissing}));
  EXPECT_TRUE(is_ready_with(node, {}));
  EXPECT_TRUE(is_ready_with(node, {kPeersRefused, kMajorityMissing}));
}

TEST(Readiness, ANewNodeWaitsEvenWithoutAMajority) {
  Readiness node(0);
  EXPECT_FALSE(is_ready_with(
      node, {fitness_figure::kNew, Figure::kGroupsLeaderless, Figure::kMajorityMissing}));
  EXPECT_FALSE(is_ready_with(node, {fitness_figure::kNew}));
  EXPECT_TRUE(is_ready_with(node, {}));
}

TEST(Readiness, OfAllTroublesOnlyALastingHangEndsTheService) {
  using enum Figure;
  Readiness node(0);
  EXPECT_TRUE(is_ready_with(node, {}));
  EXPECT_TRUE(is_ready_with(node, {kDiskFull, kDiskSlow, kMajorityMissing, kGroupsLeaderless,
                                   fitness_figure::kBehind, kDiskHung, fitness_figure::kHungNs}));
  Figures hung;
  hung.add(fitness_figure::kHungNs, Vitals::kSurelyHungNs);
  EXPECT_FALSE(node.judge(hung).ready);
  EXPECT_TRUE(is_ready_with(node, {}));
}

}  // namespace
}  // namespace sluice::tools
