// engine/group/state_rules, where the simulator seldom comes.
#include "engine/group/state_rules.h"

#include <gtest/gtest.h>

#include <array>
#include <bit>

#include "engine/group/groups.h"
#include "wire/states.h"

namespace sluice::group {
namespace {

constexpr NodeId kA{1}, kB{2}, kC{3}, kD{4};

Group group_with(const raft::Configuration& members) {
  return {GroupId(0),
          {.self = kA, .voters = members.voters, .configurations = {{Index{}, members}}},
          {},
          raft::LogView{},
          segments::GroupIndex{},
          ProducerTable(1)};
}

TEST(StateRules, InAJointChangeBothMajoritiesHoldTheSnapshot) {
  Group group = group_with({.voters = {kA, kB, kD}, .outgoing = {kA, kB, kC}});
  state_of(group).marked = true;
  group.state->held = {{kA, Index(30)}, {kD, Index(30)}, {kC, Index(10)}};
  EXPECT_EQ(trim_limit(group), Index(11));
  group.state->held.push_back({kB, Index(20)});
  EXPECT_EQ(trim_limit(group), Index(21));
}

TEST(StateRules, AnUncommittedMarkCountsAndALearnerDoesNot) {
  Group group = group_with({.voters = {kA, kB, kC}, .learners = {kD}});
  state_of(group).held = {{kA, Index(30)}, {kD, Index(30)}};
  EXPECT_EQ(trim_limit(group), kWholeLog);
  group.pending_trims.push_back({Index(5), Index{}, std::nullopt, /*is_mark=*/true});
  EXPECT_EQ(trim_limit(group), Index(1));
}

TEST(StateRules, TheStartOfATrimmedLogRemembersTheMark) {
  ProducerTable producers(1);
  const auto bytes =
      encode_remembered({.has_state = true}, producers, Index(8), {Index(7), Term(1)}, 4096);
  constexpr std::uint64_t kGolden[] = {0, 5, 0, 0, ~std::uint64_t{0}, ~std::uint64_t{0}};
  EXPECT_TRUE(std::ranges::equal(bytes, std::as_bytes(std::span(kGolden))));
  EXPECT_TRUE(decode_remembered(bytes, producers)->members.has_state);
}

TEST(StateRules, TheStartOfATrimmedLogRemembersTheVersion) {
  ProducerTable producers(1);
  const auto bytes = encode_remembered({.has_state = true, .machine_version = 7}, producers,
                                       Index(8), {Index(7), Term(1)}, 4096);
  constexpr std::uint64_t kGolden[] = {0, 6, 0, 0, ~std::uint64_t{0}, ~std::uint64_t{0}, 7};
  EXPECT_TRUE(std::ranges::equal(bytes, std::as_bytes(std::span(kGolden))));
  const Membership members = decode_remembered(bytes, producers)->members;
  EXPECT_TRUE(members.has_state);
  EXPECT_EQ(members.machine_version, 7u);
  EXPECT_FALSE(decode_remembered(std::span(bytes).first(48), producers));
}

TEST(StateRules, TheNewsOfAReplicaKeepTheirBytes) {
  const wire::ReplicaNews news(1, 2, 3, 4, 5, 6, wire::Presence::Present, 0, 0, 0);
  constexpr std::uint32_t kGolden[] = {1, 0, 2, 0, 3, 0, 4, 0, 5, 6, 2, 0};
  EXPECT_TRUE(
      std::ranges::equal(std::as_bytes(std::span(&news, 1)), std::as_bytes(std::span(kGolden))));
}

TEST(StateRules, AVersionHoldsAfterItsMark) {
  Group group = group_with({.voters = {kA}});
  note_version(group, Index{}, 1);
  note_version(group, Index(10), 2);
  group.pending_trims.push_back({Index(20), Index{}, std::nullopt, /*is_mark=*/true, 5});
  EXPECT_EQ(version_after(group, Index(9)), 1u);
  EXPECT_EQ(version_after(group, Index(10)), 2u);
  EXPECT_EQ(version_after(group, Index(19)), 2u);
  EXPECT_EQ(version_after(group, kWholeLog), 5u);
}

}  // namespace
}  // namespace sluice::group
