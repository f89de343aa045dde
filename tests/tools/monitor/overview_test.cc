#include "tools/monitor/overview.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace sluice::tools {
namespace {

/// One letter for each node: o(k), f(ull), h(ung) or d(own). The only group has a leader.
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
    node.figures.add(Figure::kDiskHung, state == 'h');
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
  EXPECT_EQ(overview_with("ooh").nodes[2].state, "disk hangs");
  EXPECT_EQ(overview_with("ooh").health, "degraded");
  EXPECT_EQ(overview_with("ofh").health, "unavailable");
  EXPECT_EQ(overview_with("h").health, "unavailable");
}

TEST(Overview, ALagOfZeroIsKnownOnlyIfTheLeadersOfAllGroupsAnswer) {
  Readings readings;
  client::NodeStatus& leader = readings[NodeId(1)];
  leader.reachable = true;
  leader.figures.add(Figure::kGroups, 2);
  readings[NodeId(2)].code = Errc::kUnreachable;
  for (const char* lag : {"null", "null", "0"}) {
    const Overview overview = overview_of({}, readings);
    EXPECT_TRUE(overview_json(overview).contains(std::string("\"lag_entries\":") + lag));
    EXPECT_EQ(overview_text(overview).contains("unreachable  -"), lag[0] == 'n');
    leader.figures.add(Figure::kGroupsLed, 1);
  }
  leader.figures.set(Figure::kGroupsLed, 1);
  leader.figures.add(Figure::kLagEntries, 7, 2);
  EXPECT_TRUE(overview_json(overview_of({}, readings)).contains("\"lag_entries\":7"));
}

TEST(Overview, ANameCannotControlTheTerminal) {
  Overview overview = overview_with("o");
  overview.cluster = "a\x1b[2J\rb";
  EXPECT_NE(overview_text(overview).find("a?[2J?b is healthy"), std::string::npos);
}

}  // namespace
}  // namespace sluice::tools
