// engine/catalogue: who belongs to the cluster, and how that may change.
#include "engine/catalogue/catalogue.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::catalogue::catalogue_test {
namespace {

using Kind = Change::Kind;

std::vector<NodeId> nodes(std::initializer_list<std::uint32_t> ids) {
  std::vector<NodeId> all;
  for (const std::uint32_t id : ids) all.emplace_back(id);
  return all;
}

class CatalogueTest : public testing::Test {
 protected:
  void SetUp() override {
    now_ = founded_by(
        std::vector<PeerAddress>{{NodeId(3), "c:1"}, {NodeId(1), "a:1"}, {NodeId(2), "b:1"}});
  }
  /// Applies a change that is taken. Returns the node that it was about.
  NodeId make(const Change& change) {
    const auto changed = apply(now_, change);
    EXPECT_TRUE(changed.has_value()) << (changed ? "" : changed.error());
    if (!changed) return {};
    now_ = changed->catalogue;
    return changed->node;
  }
  [[nodiscard]] std::string refusal(const Change& change) const {
    const auto changed = apply(now_, change);
    return changed ? "" : changed.error();
  }

  Catalogue now_;
};

TEST_F(CatalogueTest, FoundersVoteAndStandByNumber) {
  EXPECT_EQ(now_.revision, 0u);
  EXPECT_EQ(now_.founders, nodes({1, 2, 3}));
  EXPECT_EQ(now_.with(State::kVoter), nodes({1, 2, 3}));
  EXPECT_EQ(now_.find(NodeId(2))->address, "b:1");
}

TEST_F(CatalogueTest, OfTwoRemovalsThatEachLeaveThreeVotersOnlyOneIsMade) {
  make({.kind = Kind::kPromote, .node = make({.kind = Kind::kJoin, .address = "d:1"})});
  const Change first{.kind = Kind::kRemove, .node = NodeId(1), .voters_min = kSafeVoters};
  make(first);
  make(first);
  EXPECT_NE(refusal({.kind = Kind::kRemove, .node = NodeId(2), .voters_min = kSafeVoters}), "");
  make({.kind = Kind::kRemove, .node = NodeId(2), .voters_min = 2});
  const NodeId learner = make({.kind = Kind::kJoin, .address = "e:1"});
  make({.kind = Kind::kRemove, .node = learner, .voters_min = kSafeVoters});
}

TEST_F(CatalogueTest, ADeadVoterReplacesNoLearner) {
  const NodeId learner = make({.kind = Kind::kJoin, .address = "d:1"}), dead(3);
  EXPECT_NE(refusal({.kind = Kind::kReplace, .node = learner, .by = dead, .unreachable = {dead}}),
            "");
  make({.kind = Kind::kReplace, .node = dead, .by = learner, .unreachable = {dead}});
}

TEST_F(CatalogueTest, ALostNodeIsReplacedByAnotherNumberAtTheSameAddress) {
  const NodeId next = make({.kind = Kind::kJoin, .address = "c:1", .token = 7});
  EXPECT_EQ(next, NodeId(4));
  EXPECT_EQ(now_.with(State::kVoter), nodes({1, 2, 3})) << "it copies first";
  make({.kind = Kind::kReplace, .node = NodeId(3), .by = next});
  EXPECT_EQ(now_.with(State::kVoter), nodes({1, 2, 4}));
  EXPECT_EQ(now_.revision, 2u);
  EXPECT_TRUE(now_.was_removed(NodeId(3)));
  EXPECT_FALSE(now_.was_removed(NodeId(5))) << "it may have joined, and the news is on its way";
}

TEST_F(CatalogueTest, ANumberIsNeverUsedAgain) {
  for (std::uint32_t i = 4; i < 60; ++i) {
    const NodeId next = make({.kind = Kind::kJoin, .address = "d:1", .token = i});
    EXPECT_EQ(next, NodeId(i));
    make({.kind = Kind::kRemove, .node = next});
    EXPECT_TRUE(now_.was_removed(NodeId(4)));
  }
  EXPECT_LE(now_.members.size(), 3u + 8u) << "what was removed long ago is forgotten but for that";
}

TEST_F(CatalogueTest, AChangeThatIsAskedTwiceIsMadeOnce) {
  const Change join{.kind = Kind::kJoin, .address = "d:1", .token = 9};
  EXPECT_EQ(make(join), NodeId(4));
  EXPECT_EQ(make(join), NodeId(4)) << "its answer was lost";
  make({.kind = Kind::kPromote, .node = NodeId(4)});
  make({.kind = Kind::kPromote, .node = NodeId(4)});
  make({.kind = Kind::kRemove, .node = NodeId(1)});
  make({.kind = Kind::kRemove, .node = NodeId(1)});
  EXPECT_EQ(now_.revision, 3u);
}

TEST_F(CatalogueTest, ALearnerThatStartsAnewIsAnotherOne) {
  make({.kind = Kind::kJoin, .address = "d:1", .token = 1});
  EXPECT_EQ(make({.kind = Kind::kJoin, .address = "d:1", .token = 2}), NodeId(5));
  EXPECT_TRUE(now_.was_removed(NodeId(4)));
}

TEST_F(CatalogueTest, WhatCannotBeIsRefusedWithTheReason) {
  EXPECT_NE(refusal({.kind = Kind::kPromote, .node = NodeId(9)}), "");
  EXPECT_NE(refusal({.kind = Kind::kRemove, .node = NodeId(9)}), "");
  EXPECT_NE(refusal({.kind = Kind::kReplace, .node = NodeId(1), .by = NodeId(9)}), "");
  EXPECT_NE(refusal({.kind = Kind::kReplace, .node = NodeId(1), .by = NodeId(1)}), "");
  EXPECT_NE(refusal({.kind = Kind::kJoin}), "") << "without an address";
  for (const char* address : {"c", "c:0", "c:70000", ":1", "::1:4000", "[::1]4000"}) {
    EXPECT_NE(refusal({.kind = Kind::kJoin, .address = address}), "") << address;
  }
  EXPECT_EQ(refusal({.kind = Kind::kJoin, .address = "[::1]:4000", .token = 1}), "");
  EXPECT_NE(refusal({.kind = Kind::kMove, .node = NodeId(1), .address = "b:1"}), "");
  EXPECT_NE(refusal({.kind = static_cast<Kind>(99), .node = NodeId(1)}), "");
  make({.kind = Kind::kRemove, .node = NodeId(1)});
  make({.kind = Kind::kRemove, .node = NodeId(2)});
  EXPECT_NE(refusal({.kind = Kind::kRemove, .node = NodeId(3)}), "") << "nobody would vote";
  EXPECT_NE(refusal({.kind = Kind::kPromote, .node = NodeId(1)}), "") << "it was removed";
}

TEST_F(CatalogueTest, AtMostSevenVote) {
  for (std::uint32_t i = 4; i <= 8; ++i) {
    make({.kind = Kind::kJoin, .address = "n:" + std::to_string(i), .token = i});
  }
  for (std::uint32_t i = 4; i <= 7; ++i) make({.kind = Kind::kPromote, .node = NodeId(i)});
  EXPECT_NE(refusal({.kind = Kind::kPromote, .node = NodeId(8)}), "");
}

TEST_F(CatalogueTest, TheDefaultOffsetsGroupIsANewGroupAndIsCreatedOnce) {
  const Change two_more{.kind = Kind::kAddGroups, .token = 5, .groups = 2, .groups_now = 4};
  make(two_more);
  for (const std::uint32_t replaced : {0u, 0u, 3u}) {
    make({.kind = Kind::kAddOffsetsGroup, .groups = replaced});
    EXPECT_EQ(now_.offsets_group, GroupId(6));
  }
  make(two_more);
  EXPECT_EQ(now_.groups, 7u);
  for (int i = 0; i < 2; ++i) make({.kind = Kind::kAddOffsetsGroup, .groups = 6});
  EXPECT_EQ(now_.offsets_group, GroupId(7));
  EXPECT_EQ(decode(encode(now_)), now_);
}

TEST_F(CatalogueTest, LaterGroupsBeginWithTheVotersOfTheirTime) {
  make({.kind = Kind::kAddGroups, .groups = 2, .groups_now = 4});
  EXPECT_EQ(now_.groups, 6u);
  EXPECT_EQ(now_.first_voters(GroupId(5)), nodes({1, 2, 3}));
  make({.kind = Kind::kJoin, .address = "d:1", .token = 1});
  make({.kind = Kind::kReplace, .node = NodeId(1), .by = NodeId(4)});
  make({.kind = Kind::kAddGroups, .groups = 1, .groups_now = 4});
  make({.kind = Kind::kAddGroups, .groups = 1, .groups_now = 4});
  make({.kind = Kind::kRemove, .node = NodeId(2)});
  EXPECT_EQ(now_.groups, 8u);
  EXPECT_EQ(now_.first_voters(GroupId(0)), nodes({1, 2, 3}));
  EXPECT_EQ(now_.first_voters(GroupId(5)), nodes({1, 2, 3}));
  EXPECT_EQ(now_.first_voters(GroupId(6)), nodes({2, 3, 4})) << "whatever became of them since";
  EXPECT_EQ(now_.first_voters(GroupId(7)), nodes({2, 3, 4}));
  EXPECT_EQ(now_.ranges.size(), 1u);
  EXPECT_EQ(decode(encode(now_)), now_);
  const Change again{.kind = Kind::kAddGroups, .token = 5, .groups = 3};
  make(again);
  make(again);
  EXPECT_EQ(now_.groups, 11u) << "the answer was lost";
  EXPECT_NE(refusal({.kind = Kind::kAddGroups, .groups = 16'384, .shards = 1}), "");
  EXPECT_EQ(refusal({.kind = Kind::kAddGroups, .groups = 16'384, .shards = 2}), "");
  EXPECT_NE(refusal({.kind = Kind::kAddGroups, .groups = 0}), "");
  EXPECT_NE(refusal({.kind = Kind::kAddGroups, .groups = 65'536}), "");

  const auto refusal_of = [&](std::uint32_t groups, std::vector<std::uint32_t> forgotten) {
    return refusal(
        {.kind = Kind::kAddGroups, .groups = groups, .shards = 2, .groups_forgotten = forgotten});
  };
  now_.groups = 2 * kGroupsPerShardMax;
  EXPECT_EQ(refusal_of(5, {3, 2}), "") << "deleted groups do not count";
  EXPECT_NE(refusal_of(6, {3, 2}), "");
  EXPECT_NE(refusal_of(1, {0, 9}).find("one shard"), std::string::npos);
  now_.groups = kFloorGroupNumbersMax - 1;
  EXPECT_EQ(refusal_of(1, {now_.groups / 2, now_.groups / 2}), "");
  EXPECT_NE(refusal_of(2, {now_.groups / 2, now_.groups / 2}).find("numbers"), std::string::npos);
}

TEST_F(CatalogueTest, WithPagesOnlyTheMemoryLimitsTheGroups) {
  Change change{.kind = Kind::kAddGroups, .groups = 1000, .groups_forgotten = {10}};
  change.limit = {1'000'000, NodeId(2)};
  now_.groups = 999'010;
  EXPECT_NE(refusal(change).find("sluice upgrade"), std::string::npos);
  change.has_pages = true;
  EXPECT_EQ(groups_left(now_, change), 1000u);
  EXPECT_EQ(refusal(change), "");
  change.groups = 1001;
  EXPECT_NE(refusal(change).find("node 2 has room for 1000000"), std::string::npos);
}

TEST_F(CatalogueTest, GroupsAreCreatedHoweverOftenTheVotersChanged) {
  const auto replace_and_add = [&](std::uint32_t by, std::uint32_t configured) {
    make({.kind = Kind::kJoin, .address = "d:1", .token = by});
    make({.kind = Kind::kReplace, .node = now_.with(State::kVoter)[0], .by = NodeId(by)});
    return refusal(
        {.kind = Kind::kAddGroups, .groups = 1, .groups_now = 1, .groups_configured = configured});
  };
  make({.kind = Kind::kAddGroups, .groups = 1, .groups_now = 1});
  for (std::uint32_t by = 4; by < 50; ++by) {
    ASSERT_EQ(replace_and_add(by, now_.groups), "") << by;
    make({.kind = Kind::kAddGroups, .groups = 1, .groups_configured = now_.groups});
    EXPECT_EQ(now_.first_voters(GroupId(now_.groups - 1)), now_.with(State::kVoter));
  }
  // Nobody who lives may be elected by those who know no better.
  for (std::uint32_t group = 2; group < 20; ++group) {
    for (const NodeId node : now_.first_voters(GroupId(group))) {
      EXPECT_TRUE(now_.find(node) == nullptr && node > now_.last_node) << group;
    }
  }
  EXPECT_EQ(now_.first_voters(GroupId(0)), nodes({1, 2, 3}));
}

TEST_F(CatalogueTest, WhoIsLeftAloneIsAheadOfEveryChangeUnderWay) {
  make({.kind = Kind::kJoin, .address = "d:1", .token = 1});
  const Catalogue alone = left_alone(now_, NodeId(3));
  EXPECT_EQ(alone.with(State::kVoter), nodes({3}));
  EXPECT_TRUE(alone.with(State::kLearner).empty());
  EXPECT_TRUE(alone.was_removed(NodeId(1)));
  EXPECT_GT(alone.revision, now_.revision + 1000);
  EXPECT_GT(left_alone(alone, NodeId(3)).revision, alone.revision);
}

TEST_F(CatalogueTest, ItIsReadAsItWasWrittenAndRefusesEveryShorterForm) {
  make({.kind = Kind::kJoin, .address = "d:1", .token = 5});
  make({.kind = Kind::kReplace, .node = NodeId(2), .by = NodeId(4)});
  const std::vector<std::byte> bytes = encode(now_);
  const auto read = decode(bytes);
  ASSERT_TRUE(read.has_value());
  EXPECT_EQ(*read, now_);
  for (std::size_t size = 0; size < bytes.size() - 8; ++size) {
    const auto cut = decode(std::span(bytes).first(size));
    EXPECT_TRUE(!cut || !(*cut == now_)) << size;
  }
  Catalogue odd = now_;
  odd.founders.clear();
  EXPECT_FALSE(decode(encode(odd)).has_value());
  odd = now_;
  std::swap(odd.members[0], odd.members[1]);
  EXPECT_FALSE(decode(encode(odd)).has_value());
}

TEST_F(CatalogueTest, ALargerOneThanAnyChangeMakesIsRefused) {
  now_.members.front().address = std::string(2000, 'x') + ":1";
  EXPECT_TRUE(decode(encode(now_)).has_value());
  now_.members.front().address = std::string(3000, 'x') + ":1";
  EXPECT_FALSE(decode(encode(now_)).has_value()) << "no trim would have room for it";
}

TEST_F(CatalogueTest, LongAddressesStayWithinTheSmallestBatch) {
  const std::string name(250, 'x');
  for (std::uint32_t i = 4; i < 40; ++i) {
    const auto changed =
        apply(now_, {.kind = Kind::kJoin, .address = name + ":" + std::to_string(i), .token = i});
    if (!changed) break;
    now_ = changed->catalogue;
  }
  EXPECT_LE(encode(now_).size(), 2560u);
  EXPECT_GT(now_.members.size(), 6u);
}

}  // namespace
}  // namespace sluice::catalogue::catalogue_test
