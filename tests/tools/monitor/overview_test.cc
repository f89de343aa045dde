#include "tools/monitor/overview.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace sluice::tools {
namespace {

/// One letter for each node: o(k), f(ull) or d(own). The only group has a leader.
Overview overview_with(std::string_view states) {
  Readings readings;
  for (const char state : states) {
    client::NodeStatus& node = readings[NodeId(static_cast<std::uint32_t>(readings.size() + 1))];
    node.reachable = state != 'd';
    if (!node.reachable) {
      node.code = Errc::kUnreachable;
      continue;
    }
    node.figures.add(Figure::kGroups, 1);
    node.figures.add(Figure::kDiskFull, state == 'f');
  }
  return overview_of({}, readings);
}

TEST(Overview, AMajorityMustBeAbleToWrite) {
  EXPECT_EQ(overview_with("ooo").health, "healthy");
  EXPECT_EQ(overview_with("ood").health, "degraded");
  EXPECT_EQ(overview_with("oof").health, "degraded");
  EXPECT_EQ(overview_with("off").health, "unavailable");
  EXPECT_EQ(overview_with("ofd").health, "unavailable");
  EXPECT_EQ(overview_with("ooofd").health, "degraded");
}

TEST(Overview, ANameCannotControlTheTerminal) {
  Overview overview = overview_with("o");
  overview.cluster = "a\x1b[2J\rb";
  EXPECT_NE(overview_text(overview).find("a?[2J?b is healthy"), std::string::npos);
}

}  // namespace
}  // namespace sluice::tools
