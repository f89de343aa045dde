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

}  // namespace
}  // namespace sluice::tools
