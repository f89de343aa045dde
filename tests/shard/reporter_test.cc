// engine/shard/reporter: one line for each change of a shard's state, and never a flood.
#include "engine/shard/common/reporter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

namespace sluice::shard::reporter_test {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;

/// Shard 0 of node 1, with groups 0 to 5 and the nodes 2 and 3.
class ReporterTest : public testing::Test {
 protected:
  /// Runs the loop for so long, and returns the lines that came.
  std::vector<std::string> run(double seconds) {
    lines_.clear();
    const auto end_ns = now_ns_ + static_cast<std::uint64_t>(seconds * 1e9);
    for (; now_ns_ < end_ns; now_ns_ += 10'000'000) {
      if (on_tick) on_tick();
      if (!reporter_.due(now_ns_)) continue;
      for (std::uint32_t i = 0; i < leaders.size(); ++i) {
        reporter_.see_group(GroupId(i), leaders[i], term);
      }
      for (const std::uint32_t peer : {2u, 3u}) {
        reporter_.see_peer(NodeId(peer), up[peer], peer == 2 ? "b:1" : "c:1");
      }
      reporter_.see_disk(disk);
      reporter_.see_descriptors(descriptors_missing);
      reporter_.tell(now_ns_);
    }
    return std::exchange(lines_, {});
  }
  using Lines = std::vector<std::string>;

  std::vector<NodeId> leaders = std::vector<NodeId>(6, NodeId(2));
  Term term{7};
  bool up[4] = {true, true, true, true};
  Reporter::Disk disk = Reporter::Disk::kWell;
  bool descriptors_missing = false;
  std::function<void()> on_tick;
  Lines lines_;
  std::uint64_t now_ns_ = 1000 * kSecondNs;
  Reporter reporter_{{.self = NodeId(1),
                      .tell = [this](const Notice& notice) { lines_.push_back(notice.line()); }}};
};

TEST_F(ReporterTest, GroupsThatGetTheSameLeaderAreOneLine) {
  EXPECT_EQ(run(1),
            (Lines{"shard 0, groups 0-5: node 2 leads in term 7",
                   "shard 0: node 2 (b:1) is connected", "shard 0: node 3 (c:1) is connected"}));
  leaders = {NodeId(1), NodeId(1), NodeId(3), NodeId(1), NodeId(3), NodeId(2)};
  EXPECT_EQ(run(1), (Lines{"shard 0, groups 0-1,3: this node leads in term 7",
                           "shard 0, groups 2,4: node 3 leads in term 7"}));
  EXPECT_EQ(run(100), Lines()) << "nothing changed";
}

TEST_F(ReporterTest, AGroupWithoutALeaderIsSaidOnceItIsNoElection) {
  (void)run(1);
  leaders[2] = leaders[3] = kNoNode;
  EXPECT_EQ(run(0.7), Lines());
  up[3] = false;
  const Lines lines = run(30);
  ASSERT_EQ(lines.size(), 2u);
  EXPECT_EQ(lines[0], "shard 0: lost the connection to node 3 (c:1)");
  EXPECT_TRUE(lines[1].starts_with("shard 0, groups 2-3: no leader for 1.")) << lines[1];
  EXPECT_TRUE(lines[1].ends_with("appends wait; 1 of 2 other nodes are connected")) << lines[1];
  leaders[2] = leaders[3] = NodeId(2);
  EXPECT_EQ(run(30), Lines{"shard 0, groups 2-3: node 2 leads in term 7"});
}

TEST_F(ReporterTest, AConnectionThatComesAndGoesAllTheTimeIsSaidSeldom) {
  (void)run(1);
  on_tick = [this] {
    up[3] = !up[3];
    if (!up[3]) reporter_.on_link_down(NodeId(3));
  };
  EXPECT_LE(run(600).size(), 20u);
  on_tick = {};
  up[3] = true;
  (void)run(120);
  up[3] = false;
  reporter_.on_link_down(NodeId(3));
  EXPECT_EQ(run(300), Lines{"shard 0: lost the connection to node 3 (c:1)"})
      << "what is said last is true";
}

TEST_F(ReporterTest, ALossBetweenTwoLooksIsSaid) {
  (void)run(1);
  reporter_.on_link_down(NodeId(2));
  EXPECT_EQ(run(1), Lines{"shard 0: lost the connection to node 2 (b:1) and made a new one"});
}

TEST_F(ReporterTest, ANodeThatWasNeverReachedIsNamedWithItsAddress) {
  up[2] = false;
  const Lines lines = run(60);
  ASSERT_EQ(lines.size(), 3u);
  EXPECT_TRUE(lines[2].starts_with("shard 0: node 2 (b:1) was not reached in 1.")) << lines[2];
}

TEST_F(ReporterTest, ARefusalThatComesWithEachAttemptIsSaidOnceAMinute) {
  up[3] = false;
  (void)run(1);
  on_tick = [this] { reporter_.on_link_refused(NodeId(3), "another cluster"); };
  const std::string refusal = "shard 0: node 3 is not usable: another cluster";
  EXPECT_EQ(std::ranges::count(run(59), refusal), 1);
  EXPECT_EQ(std::ranges::count(run(60), refusal), 1);
}

TEST_F(ReporterTest, ARefusalIsForgottenWhenTheNodeIsConnected) {
  up[3] = false;
  (void)run(1);
  reporter_.on_link_refused(NodeId(3), "another cluster");
  (void)run(1);
  reporter_.on_link_refused(NodeId(3), "another cluster");
  up[3] = true;
  for (const std::string& line : run(120)) EXPECT_EQ(line.find("not usable"), std::string::npos);
}

TEST_F(ReporterTest, TenThousandRefusedConnectionsAreAFewLines) {
  (void)run(1);
  on_tick = [this] {
    for (int i = 0; i < 100; ++i) reporter_.on_refused("wrong cluster");
  };
  const Lines lines = run(10);
  EXPECT_LE(lines.size(), 7u);
  EXPECT_EQ(lines.front(), "shard 0: refused a connection (100 times): wrong cluster");
}

TEST_F(ReporterTest, ResourcesThatRunOutAreNamedWithTheWayOut) {
  (void)run(1);
  disk = Reporter::Disk::kFull;
  descriptors_missing = true;
  const Lines lines = run(10);
  ASSERT_EQ(lines.size(), 2u);
  EXPECT_NE(lines[0].find("the disk is full"), std::string::npos);
  EXPECT_NE(lines[1].find("ulimit -n"), std::string::npos);
  disk = Reporter::Disk::kWell;
  descriptors_missing = false;
  EXPECT_EQ(run(10), (Lines{"shard 0: the disk takes writes again after 10.0 s",
                            "shard 0: files and connections are opened again after 10.0 s"}));
}

TEST_F(ReporterTest, ADiskThatHangsForAMomentIsNoNews) {
  (void)run(1);
  disk = Reporter::Disk::kHung;
  EXPECT_EQ(run(0.8), Lines());
  disk = Reporter::Disk::kWell;
  EXPECT_EQ(run(1), Lines());
  disk = Reporter::Disk::kHung;
  EXPECT_EQ(run(10).size(), 1u);
}

TEST(Ranges, OfGroups) {
  const auto ids = [](std::initializer_list<std::uint32_t> values) {
    std::vector<GroupId> groups;
    for (const std::uint32_t value : values) groups.emplace_back(value);
    return groups;
  };
  EXPECT_EQ(ranges_of({}), "");
  EXPECT_EQ(ranges_of(ids({4})), "4");
  EXPECT_EQ(ranges_of(ids({0, 1, 2, 5, 7, 8})), "0-2,5,7-8");
  EXPECT_EQ(ranges_of(ids({1, 3, 5, 9}), 2), "1-5/2,9");
  std::vector<GroupId> far_apart;
  for (std::uint32_t i = 0; i < 100; ++i) far_apart.emplace_back(10 * i);
  EXPECT_EQ(ranges_of(far_apart),
            "0,10,20,30,40,50,60,70,80,90,100,110,120,130,140,150 and 84 more");
}

}  // namespace
}  // namespace sluice::shard::reporter_test
