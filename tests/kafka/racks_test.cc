// Which follower a leader chooses for a consumer with a rack, and when it keeps the consumer.
#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "tools/listeners/kafka/control/replicas.h"
#include "tools/listeners/kafka/data/redirects.h"
#include "tools/listeners/kafka/data/stuck_consumers.h"
#include "wire/feature_set.h"

namespace sluice::kafka::racks_test {

constexpr NodeId kFirst{1}, kSecond{2}, kThird{3};
constexpr std::uint64_t kStayNs = Redirects::kStayNs;

Replicas replicas_with(Index last_of_third) {
  const std::vector nodes{kFirst, kSecond, kThird};
  std::vector<client::NodeStatus> answers;
  for (const NodeId node : nodes) {
    client::NodeStatus& answer = answers.emplace_back();
    answer.node = node;
    answer.reachable = true;
    answer.groups.emplace_back().last_index = node == kThird ? last_of_third : Index(9);
  }
  Replicas replicas(/*shards=*/1);
  replicas.take(answers, nodes, Replicas::kLagNsMax);
  return replicas;
}

TEST(KafkaRacks, TheFollowerIsAVoterInSyncThatStays) {
  const std::vector brokers{kThird};
  const GroupView group{.voter_slots = {kFirst, kSecond, kThird}};
  const Replicas healthy = replicas_with(Index(9));
  EXPECT_EQ(healthy.read_replica(group, brokers), kThird);
  EXPECT_EQ(healthy.read_replica(group, {}), kNoNode);
  EXPECT_EQ(healthy.read_replica({.voter_slots = {kFirst, kSecond}}, brokers), kNoNode);
  EXPECT_EQ(replicas_with(Index(3)).read_replica(group, brokers), kNoNode);

  GroupView placed = group;
  placed.placed = true;
  placed.wish_slots = group.voter_slots;
  EXPECT_EQ(healthy.read_replica(placed, brokers), kThird);
  placed.wish_slots = {kFirst, kSecond, NodeId(4)};
  EXPECT_EQ(healthy.read_replica(placed, brokers), kNoNode);
}

TEST(KafkaRacks, AConsumerThatReturnsSoonOrWithoutProgressStays) {
  Redirects redirects;
  const auto sends = [&](std::int64_t offset, bool has_records, std::uint64_t now_ns) {
    return redirects.send({1, GroupId(2), offset, has_records}, now_ns);
  };
  EXPECT_TRUE(sends(0, true, 0));
  EXPECT_FALSE(sends(5, true, kStayNs / 2));
  EXPECT_TRUE(redirects.send({2, GroupId(2)}, kStayNs / 2)) << "another consumer";
  EXPECT_FALSE(sends(6, true, kStayNs));
  EXPECT_TRUE(sends(7, true, 2 * kStayNs));
  EXPECT_TRUE(sends(8, true, 7 * kStayNs)) << "its lease has ended";
  EXPECT_TRUE(sends(8, false, 12 * kStayNs)) << "the partition is idle";
  EXPECT_FALSE(sends(8, true, 14 * kStayNs)) << "it did not reach the follower";
}

TEST(KafkaRacks, TheMemoryOfRedirectsIsBounded) {
  Redirects redirects;
  std::uint64_t count = 0;
  while (count <= Redirects::kCountMax && redirects.send({count, GroupId(2)}, 0)) ++count;
  EXPECT_EQ(count, Redirects::kCountMax);
  EXPECT_TRUE(redirects.send({count, GroupId(2)}, Redirects::kKeptNs));
}

TEST(KafkaRacks, EachThirdRefusalOfAPartitionFindsAStuckConsumer) {
  StuckConsumers stuck;
  for (int refusal = 1; refusal <= 8; ++refusal) {
    EXPECT_EQ(stuck.is_stuck(1, GroupId(2), 0), refusal % 3 == 0);
    EXPECT_EQ(stuck.is_stuck(1, GroupId(3), 0), refusal % 3 == 0);
    EXPECT_EQ(stuck.is_stuck(2, GroupId(2), 0), refusal % 3 == 0);
  }
  EXPECT_FALSE(stuck.is_stuck(1, GroupId(2), StuckConsumers::kPeriodNs));
}

}  // namespace sluice::kafka::racks_test
