// engine/shard/release: when a removed node may stop.
#include "engine/shard/cluster/release.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "tests/serving/lone_cluster.h"

namespace sluice::shard {
namespace {

/// Node 1 of three, with two shards. It has not heard of its removal.
class ReleaseTest : public testing::Test {
 protected:
  void SetUp() override {
    options_.identity.node = NodeId(1);
    options_.identity.shards = 2;
    options_.node = std::make_shared<NodeFacts>(2);
  }
  bool hear(Release& release, std::uint32_t from, std::uint8_t first_byte,
            std::uint8_t second_byte = 0) {
    return release.hear(NodeId(from), {ShardId(0), 2}, std::array{first_byte, second_byte},
                        even_groups(kGroups));
  }
  static std::vector<GroupId> even_groups(std::uint32_t count) {
    std::vector<GroupId> groups(count);
    for (std::uint32_t i = 0; i < count; ++i) groups[i] = GroupId(2 * i);
    return groups;
  }

  static constexpr std::uint32_t kGroups = 9;
  std::vector<std::string> said_;
  ShardOptions options_;
  serving::LoneCluster cluster_{{NodeId(1), NodeId(2), NodeId(3)}};
  Reporter reporter_{
      {.self = {}, .tell = [this](const Notice& notice) { said_.emplace_back(notice.event); }}};
  Release first_{options_, cluster_, reporter_}, second_{options_, cluster_, reporter_};
};

TEST_F(ReleaseTest, BitsOfANodeWithOtherShardsStandForItsOwnGroups) {
  // This shard has the groups 0, 2, 4 and 6. Those of the peers have 0, 3, 6; 1, 4; and 2, 5.
  const auto hear_shard = [&](std::uint32_t from, std::uint32_t shard, std::uint8_t bits) {
    return first_.hear(NodeId(from), {ShardId(shard), 3}, std::array{bits}, even_groups(4));
  };
  EXPECT_FALSE(hear_shard(2, 0, 0xFF));
  EXPECT_FALSE(hear_shard(3, 2, 0xFF));
  EXPECT_FALSE(hear_shard(3, 1, 0b01));
  EXPECT_TRUE(hear_shard(3, 1, 0b10));
}

TEST_F(ReleaseTest, S122_ANodeMayStopWhenEachGroupOfEachShardWasLetGo) {
  EXPECT_FALSE(hear(first_, 2, 0x0F));
  EXPECT_FALSE(hear(first_, 3, 0xF0));
  EXPECT_FALSE(hear(second_, 2, 0xFF));
  EXPECT_TRUE(hear(second_, 3, 0x00, 0x01));
  EXPECT_TRUE(said_.empty()) << "group 8 of the first shard still needs it";
  EXPECT_TRUE(hear(first_, 2, 0x00, 0x01));
  EXPECT_EQ(said_, std::vector<std::string>{"may_stop"});
  EXPECT_TRUE(hear(first_, 2, 0x00));
  EXPECT_EQ(said_.size(), 1u) << "once";
}

TEST_F(ReleaseTest, OneNodeThatCallsAllOthersRemovedIsNotBelieved) {
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(hear(first_, 2, 0xFF, 0xFF));
  EXPECT_TRUE(hear(first_, 3, 0x00));
}

TEST_F(ReleaseTest, ALeaderThatHasFewerGroupsYetLetsNoOtherGo) {
  for (const std::uint32_t node : {2u, 3u}) {
    EXPECT_FALSE(first_.hear(NodeId(node), {ShardId(0), 2}, std::array{std::uint8_t{0xFF}},
                             even_groups(kGroups)));
  }
}

}  // namespace
}  // namespace sluice::shard
