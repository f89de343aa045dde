// engine/shard/hello_rules: who may talk to a shard.
#include "engine/shard/inbound/hello_rules.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "wire/checksum.h"
#include "wire/frame.h"

namespace sluice::shard {
namespace {

/// A hello; what is 0 or empty is left out.
struct Says {
  wire::Role role = wire::Role::Client;
  std::string name{};
  std::uint64_t cluster = 0;
  std::uint32_t node = 0, target = 0;
  bool directory = false;
  std::uint32_t shard = 1, shards = 0, groups = 0;
  bool from_operator = false;
  std::vector<std::uint32_t> founders{};
  std::uint32_t from_shard = 0, target_shards = 0;
  Features features = 0;
};

/// Shard 1 of 2 of node 1, in the cluster "mine" of three nodes, with 20 connections.
class HelloRulesTest : public testing::Test {
 protected:
  HelloRulesTest() {
    config_.peers = {{NodeId(1), "a:1"}, {NodeId(2), "b:1"}, {NodeId(3), "c:1"}};
    members_ = std::make_shared<const catalogue::Catalogue>(catalogue::founded_by(config_.peers));
    config_.groups = 4;
    config_.connections_max = 20;
  }

  HelloVerdict judge(const Says& says, std::size_t clients = 0, bool takes_part = false) {
    flatbuffers::FlatBufferBuilder envelope;
    const auto name = says.name.empty() ? 0 : envelope.CreateString(says.name);
    const wire::DirectoryIdBytes directory(7, 8);
    const auto founders = envelope.CreateVector(says.founders);
    envelope.Finish(wire::CreateHello(envelope, says.role, name, says.cluster, says.node,
                                      says.target, says.directory ? &directory : nullptr,
                                      says.shard, says.shards, says.groups, kVersion,
                                      says.from_operator, founders, nullptr, says.features, false,
                                      says.from_shard, says.target_shards));
    const auto& hello = *flatbuffers::GetRoot<wire::Hello>(envelope.GetBufferPointer());
    names_cluster_ = HelloRules::names_cluster(hello);
    HelloVerdict verdict = rules_.judge(hello, {clients, extra_links_}, takes_part);
    EXPECT_EQ(verdict.code == Errc::kOk, verdict.why.empty()) << "a refusal has a reason";
    return verdict;
  }

  [[nodiscard]] static Says peer() {
    return {.role = wire::Role::Peer,
            .name = "mine",
            .cluster = kMine,
            .node = 2,
            .target = 1,
            .directory = true,
            .shards = 2,
            .groups = 4,
            .from_shard = 1,
            .target_shards = 2,
            .features = kFloor};
  }

  inline static const std::uint64_t kMine = cluster_id_of("mine").value();
  inline static const std::uint64_t kOther = cluster_id_of("other").value();
  Config config_;
  storage::DirectoryIdentity identity_{
      .directory = {3, 4}, .node = NodeId(1), .cluster_name = "mine", .shards = 2};
  std::shared_ptr<const catalogue::Catalogue> members_;
  std::atomic<Features> active_{kFloor};
  HelloRules rules_{config_, identity_, members_, active_, ShardId(1)};
  std::size_t extra_links_ = 0;
  bool names_cluster_ = false;
};

TEST_F(HelloRulesTest, S55_AClientNamesThisClusterOrNone) {
  struct Case {
    std::string name;
    std::uint64_t cluster;
    Errc code;
    bool names;
  };
  const Case cases[] = {
      {"", 0, Errc::kOk, false},
      {"mine", 0, Errc::kOk, true},
      {"", kMine, Errc::kOk, true},
      {"mine", kMine, Errc::kOk, true},
      {"other", 0, Errc::kWrongCluster, true},
      {"", kOther, Errc::kWrongCluster, true},
      {"other", kMine, Errc::kWrongCluster, true},
      {"mine", kOther, Errc::kWrongCluster, true},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(judge({.name = one.name, .cluster = one.cluster}).code, one.code)
        << one.name << " " << one.cluster;
    EXPECT_EQ(names_cluster_, one.names) << one.name << " " << one.cluster;
  }
}

TEST_F(HelloRulesTest, AHelloIsForThisNodeAndOneOfItsShards) {
  EXPECT_EQ(judge({.target = 1}).code, Errc::kOk);
  EXPECT_EQ(judge({.target = 2}).code, Errc::kInvalidRequest);
  EXPECT_EQ(judge({.shard = 5}).code, Errc::kOk) << "the node may have had more before its start";
  EXPECT_EQ(judge({.shard = 5}, /*clients=*/100).code, Errc::kOverloaded) << "shard 1 serves it";
  EXPECT_EQ(judge({.shard = 64}).code, Errc::kInvalidRequest);
  EXPECT_EQ(judge({.role = wire::Role::Unset}).code, Errc::kInvalidRequest);
}

TEST_F(HelloRulesTest, APeerIsAMemberThatAgreesOnEverything) {
  EXPECT_EQ(judge(peer()).code, Errc::kOk);
  const auto refused = [&](auto change) {
    Says says = peer();
    change(says);
    return judge(says).code;
  };
  EXPECT_EQ(refused([](Says& s) { s.cluster = 0; }), Errc::kWrongCluster);
  EXPECT_EQ(refused([](Says& s) { s.name = "other"; }), Errc::kWrongCluster);
  EXPECT_EQ(refused([](Says& s) { s.directory = false; }), Errc::kInvalidRequest);
  EXPECT_EQ(refused([](Says& s) { s.node = 1; }), Errc::kInvalidRequest);
  EXPECT_EQ(refused([](Says& s) { s.node = 4; }), Errc::kInvalidRequest);
  EXPECT_EQ(refused([](Says& s) { s.shards = 1; }), Errc::kInvalidRequest);
  EXPECT_EQ(refused([](Says& s) { s.groups = 3; }), Errc::kInvalidRequest);
  EXPECT_EQ(refused([](Says& s) { s.groups = 5; }), Errc::kOk) << "it heard of a new one first";
}

TEST_F(HelloRulesTest, S105_APeerNeedsTheActiveFeaturesAndAClientNone) {
  Says says = peer();
  says.features = kFloor >> 1;
  says.target_shards = 0;
  EXPECT_EQ(judge(says).code, Errc::kBadVersion);
  EXPECT_TRUE(judge(says).why.contains("node 2 runs a program older than Sluice 0.5.0"));
  active_ = kFeatures;
  says = peer();
  EXPECT_TRUE(judge(says).why.contains("does not know all formats"));
  says.features = kFeatures;
  EXPECT_EQ(judge(says).code, Errc::kOk);
  EXPECT_EQ(judge({}).code, Errc::kOk);
}

TEST_F(HelloRulesTest, APeerMayHaveOtherShardsIfItKnowsThoseOfThisNode) {
  Says says = peer();
  says.shards = says.target_shards = 3;
  says.from_shard = 2;
  EXPECT_TRUE(judge(says).is_news);
  says.target_shards = 2;
  EXPECT_EQ(judge(says).code, Errc::kOk);
  for (const std::uint32_t shards : {0u, 2u, 65u}) {
    says.shards = shards;
    EXPECT_EQ(judge(says).code, Errc::kInvalidRequest) << shards;
  }
}

TEST_F(HelloRulesTest, AFoundingListThatDiffersIsNamed) {
  Says says = peer();
  says.founders = {1, 2, 3};
  EXPECT_EQ(judge(says).code, Errc::kOk);
  says.node = 9;
  EXPECT_EQ(judge(says).code, Errc::kOk) << "it joined, and this node has not heard of it yet";
  says.founders = {1, 2};
  const HelloVerdict verdict = judge(says);
  EXPECT_EQ(verdict.code, Errc::kInvalidRequest);
  EXPECT_NE(verdict.why.find("the members 1, 2, and node 1 with 1, 2, 3"), std::string::npos)
      << verdict.why;
}

TEST_F(HelloRulesTest, ARemovedNodeIsHeardWhileAGroupNeedsIt) {
  const auto removed =
      catalogue::apply(*members_, {.kind = catalogue::Change::Kind::kRemove, .node = NodeId(2)});
  members_ = std::make_shared<const catalogue::Catalogue>(removed->catalogue);
  EXPECT_EQ(judge(peer()).code, Errc::kInvalidRequest);
  EXPECT_EQ(judge(peer(), 0, /*takes_part=*/true).code, Errc::kOk);
  Says other_shard = peer();
  other_shard.shard = 0;
  EXPECT_EQ(judge(other_shard).code, Errc::kOk) << "that shard judges for itself";
}

TEST_F(HelloRulesTest, S60_ClientsLeaveRoomForPeersAndOperators) {
  const std::size_t clients_max = 20 - 2 * 2;  // two connections for each of two peers
  EXPECT_EQ(judge({}, clients_max - 1).code, Errc::kOk);
  EXPECT_EQ(judge({}, clients_max).code, Errc::kOverloaded);
  const Says status{.from_operator = true};
  EXPECT_EQ(judge(status, clients_max + HelloRules::kOperatorPlaces - 1).code, Errc::kOk);
  EXPECT_EQ(judge(status, clients_max + HelloRules::kOperatorPlaces).code, Errc::kOverloaded);
  EXPECT_EQ(judge(peer(), 1000).code, Errc::kOk);
  EXPECT_EQ(judge({.shard = 0}, 1000).code, Errc::kOk) << "the other shard counts its own";
}

TEST_F(HelloRulesTest, S60_ExtraLinksTakePlacesOfClientsButNotOfOperators) {
  extra_links_ = 3;
  EXPECT_EQ(judge({}, 9).code, Errc::kOk);
  EXPECT_TRUE(
      judge({}, 10).why.contains("has 10 clients, all that it takes beside 10 connections"));
  extra_links_ = 30;
  EXPECT_EQ(judge({}, 0).code, Errc::kOverloaded);
  EXPECT_EQ(judge({.from_operator = true}, HelloRules::kOperatorPlaces - 1).code, Errc::kOk);
}

}  // namespace
}  // namespace sluice::shard
