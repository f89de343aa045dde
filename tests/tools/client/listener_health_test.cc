#include "tools/client/listener_health.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "engine/admin/survey.h"

namespace sluice::tools {
namespace {

using ListenerRole = ListenerReport::Role;
using ListenerLines = std::vector<std::string>;
using enum ListenerCondition::Severity;

ListenerReport queue_with(ListenerRole role,
                          std::optional<ListenerCondition::Severity> severity = {}) {
  ListenerReport report{.listener = "queue", .role = role};
  if (severity) report.conditions.push_back({"ill", *severity, "it is ill", 0, 60'000});
  return report;
}

/// The reports of each node.
std::vector<client::NodeStatus> nodes_reporting(std::vector<std::vector<ListenerReport>> reports) {
  std::vector<client::NodeStatus> nodes;
  for (std::vector<ListenerReport>& own : reports) {
    client::NodeStatus& node = nodes.emplace_back();
    node.node = NodeId(static_cast<std::uint32_t>(nodes.size()));
    node.reachable = true;
    node.address = "host";
    node.figures.add(Figure::kUptimeNs, 60'000'000'000);
    node.figures.add(Figure::kListeners, own.size());
    node.figures.set_listeners(std::move(own));
  }
  return nodes;
}

TEST(ListenerHealth, OneListenerThatServesIsEnough) {
  const ListenerReport down = queue_with(ListenerRole::kServer, kNotServing);
  Health health =
      judge_listeners(nodes_reporting({{down}, {queue_with(ListenerRole::kServer)}, {}}));
  EXPECT_TRUE(health.serves);
  EXPECT_EQ(health.problems, ListenerLines{"queue on node 1 (host): it is ill"});
  health = judge_listeners(nodes_reporting({{down}, {down}, {{.listener = "other"}}}));
  EXPECT_FALSE(health.serves);
  EXPECT_EQ(health.problems,
            (ListenerLines{"queue: no node serves its clients", "queue on nodes 1, 2: it is ill"}));
}

TEST(ListenerHealth, StandbysNeedAPrimaryWhichMayBeOnAnOlderNode) {
  const ListenerReport standby = queue_with(ListenerRole::kStandby);
  auto nodes = nodes_reporting({{standby}, {standby}, {}});
  EXPECT_FALSE(judge_listeners(nodes).serves);
  EXPECT_TRUE(admin::listeners_may_settle(nodes));
  nodes[2].figures = {};
  EXPECT_TRUE(judge_listeners(nodes).serves);
  EXPECT_EQ(judge_listeners(nodes).problems, ListenerLines());
  nodes[2].reachable = false;
  EXPECT_FALSE(judge_listeners(nodes).serves);
}

TEST(ListenerHealth, AnOutageCountsWhateverTheOtherNodesSay) {
  auto nodes = nodes_reporting(
      {{queue_with(ListenerRole::kServer, kOutage)}, {queue_with(ListenerRole::kServer)}, {}});
  nodes[2].figures = {};
  EXPECT_FALSE(judge_listeners(nodes).serves);
  EXPECT_FALSE(judge_health(nodes, {}).serves);
  EXPECT_EQ(listener_state(nodes[0].figures), "queue: ill");
}

TEST(ListenerHealth, OnlyANewConditionOrANewNodeIsWorthAnotherLook) {
  ListenerReport report = queue_with(ListenerRole::kPrimary, kNotServing);
  EXPECT_FALSE(admin::listeners_may_settle(nodes_reporting({{report}})));
  report.conditions[0].age_ms = 100;
  EXPECT_TRUE(admin::listeners_may_settle(nodes_reporting({{report}})));
  auto plain = nodes_reporting({{}, {}});
  EXPECT_FALSE(admin::listeners_may_settle(plain));
  plain[0].figures.set(Figure::kUptimeNs, 1'000'000);
  EXPECT_TRUE(admin::listeners_may_settle(plain));
}

}  // namespace
}  // namespace sluice::tools
