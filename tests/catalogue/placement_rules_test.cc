// The pure rules and the formats of placed groups.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "engine/catalogue/first_voters.h"
#include "engine/placement/copies.h"
#include "engine/placement/log_survey.h"
#include "engine/placement/wishes.h"
#include "engine/raft/raft.h"
#include "wire/placement.h"

namespace sluice::placement::placement_rules_test {
namespace {

using catalogue::Catalogue;
using catalogue::spread_voters;
using Kind = catalogue::Change::Kind;

std::vector<NodeId> ids(std::initializer_list<std::uint32_t> numbers) {
  std::vector<NodeId> all;
  for (const std::uint32_t number : numbers) all.emplace_back(number);
  return all;
}
LogStamp at(std::uint64_t term, std::uint64_t index) { return {Term(term), Index(index)}; }
bool everybody(NodeId) { return true; }

Catalogue cluster(std::uint32_t nodes, std::uint32_t zones = 0) {
  Catalogue members{
      .revision = 1, .founders = ids({1, 2, 3}), .last_node = NodeId(nodes), .members = {}};
  for (std::uint32_t n = 1; n <= nodes; ++n) {
    members.members.push_back({NodeId(n), "host:" + std::to_string(n),
                               n <= 3 ? catalogue::State::kVoter : catalogue::State::kLearner, 0,
                               zones == 0 ? "" : std::to_string(n % zones),
                               catalogue::Fill::kFilled});
  }
  return members;
}

catalogue::GroupRange range(std::uint32_t nodes, std::uint32_t zones, std::uint32_t replicas) {
  const Catalogue members = cluster(nodes, zones);
  return catalogue::placed_range(members, members.fit_nodes(), replicas);
}

TEST(FirstVoters, AreAFormat) {
  EXPECT_EQ(spread_voters(range(8, 3, 3), GroupId(1)), ids({2, 4, 6}));
  EXPECT_EQ(spread_voters(range(8, 3, 3), GroupId(7)), ids({1, 6, 8}));
  EXPECT_EQ(spread_voters(range(8, 3, 3), GroupId(8)), ids({1, 5, 6}));
  EXPECT_EQ(spread_voters(range(8, 3, 3), GroupId(4000003)), ids({3, 4, 5}));
  EXPECT_EQ(spread_voters(range(8, 3, 5), GroupId(77)), ids({1, 2, 3, 4, 8}));
  EXPECT_EQ(spread_voters(range(8, 3, 7), GroupId(78)), ids({1, 2, 3, 4, 5, 6, 7}));
}

TEST(FirstVoters, GiveAllNodesTheSameShareOnAllTheirThreads) {
  for (const std::uint32_t nodes : {6u, 9u, 63u}) {
    for (const std::uint32_t zones : {0u, 3u}) {
      const auto all = range(nodes, zones, 3);
      std::map<NodeId, std::array<int, 2>> copies;
      for (std::uint32_t g = 0; g < 20 * nodes; ++g) {
        for (const NodeId node : spread_voters(all, GroupId(g))) ++copies[node][g % 2];
      }
      for (const auto& [node, by_thread] : copies) {
        EXPECT_EQ(by_thread[0] + by_thread[1], 60);
        EXPECT_GE(std::ranges::min(by_thread), 10);
      }
    }
  }
}

TEST(FirstVoters, HaveNoMajorityInOneOfThreeUnequalZones) {
  for (const std::uint32_t replicas : {3u, 5u, 7u}) {
    for (std::uint32_t g = 0; g < 100; ++g) {
      std::array<std::uint32_t, 3> in_zone{};
      for (const NodeId node : spread_voters(range(10, 3, replicas), GroupId(g)))
        ++in_zone[node.value() % 3];
      EXPECT_LT(2 * std::ranges::max(in_zone), replicas);
    }
  }
}

TEST(LargeCatalogue, TakesSixtyFourMembersOnlyIfAllNodesCanReadIt) {
  Catalogue members = cluster(12);
  catalogue::Change join{.kind = Kind::kJoin, .address = "new:1"};
  EXPECT_FALSE(catalogue::apply(members, join));
  join.may_be_large = true;
  while (members.members.size() < 64) {
    join.address = std::string(200, 'h') + ":" + std::to_string(members.members.size());
    members = catalogue::apply(members, join).value().catalogue;
  }
  join.address = "new:1";
  EXPECT_FALSE(catalogue::apply(members, join));
  EXPECT_TRUE(members.is_large);
  EXPECT_EQ(catalogue::for_older_client(members).members.size(), 63u);
}

TEST(CopyRules, OnlyAReportAboveTheFileMakesACopyWhichKeepsItsVote) {
  const Copy dropped{.is_held = false, .stamp = at(3, 10), .hard_state = {Term(4), NodeId(2)}};
  GroupReport report{.stamp = at(2, 50), .voters = ids({1, 2, 3})};
  EXPECT_EQ(judge(NodeId(1), dropped, {}, report), Verdict::kKeep);
  report.stamp = at(4, 11);
  EXPECT_EQ(judge(NodeId(1), dropped, {}, report), Verdict::kMake);
  EXPECT_EQ(judge(NodeId(4), dropped, {}, report), Verdict::kKeep);
  EXPECT_EQ(made_by(report, dropped, {}).hard_state, dropped.hard_state);
}

TEST(CopyRules, ALateReportDropsNothing) {
  const GroupReport report{.stamp = at(3, 10), .voters = ids({2, 3, 4})};
  EXPECT_EQ(judge(NodeId(1), {}, at(3, 10), report), Verdict::kDrop);
  EXPECT_EQ(judge(NodeId(1), {}, at(3, 11), report), Verdict::kKeep);
  EXPECT_EQ(judge(NodeId(1), {.stamp = at(3, 12)}, {}, report), Verdict::kKeep);
}

TEST(CopyRules, AnUnprovenCopyVotesOnlyForALogThatReachesItsFloor) {
  for (const std::uint32_t entries : {4u, 5u}) {
    raft::Options options{
        .self = NodeId(1), .voters = ids({1, 2, 3}), .floor = {Term(2), Index(5)}};
    options.unproven = true;
    raft::Raft raft(options, {.term = Term(2)}, raft::LogView());
    raft.step(NodeId(2), raft::VoteRequest{Term(3), Index(entries), Term(2)});
    EXPECT_EQ(raft.hard_state().vote, entries == 4 ? kNoNode : NodeId(2));
  }
}

TEST(CopyRules, ACopyBelowItsFloorNeitherVotesNorCampaigns) {
  for (const std::uint32_t entries : {4u, 5u}) {
    raft::LogView log;
    log.append(Term(2), entries);
    raft::Raft raft({.self = NodeId(1), .voters = ids({1, 2, 3}), .floor = {Term(2), Index(5)}},
                    {.term = Term(2)}, log);
    for (int i = 0; i < 200; ++i) raft.tick();
    EXPECT_EQ(raft.outbox().vote_requests.empty(), entries == 4);
    raft.step(NodeId(2), raft::VoteRequest{Term(3), Index(9), Term(2)});
    EXPECT_EQ(raft.hard_state().vote, entries == 4 ? kNoNode : NodeId(2));
  }
}

TEST(LogSurvey, CountsTheVotersOfTheBestLog) {
  LogSurvey survey;
  survey.hear(NodeId(1), {.is_held = true, .end = at(1, 90), .voters = ids({1, 2, 3})});
  survey.hear(NodeId(4), {.is_held = true, .end = at(2, 9), .voters = ids({4, 5, 6})});
  EXPECT_FALSE(survey.is_blocked(ids({2, 3, 5})));
  EXPECT_TRUE(survey.is_blocked(ids({5, 6})));
  EXPECT_EQ(survey.report_term_min(), Term(2));
}

TEST(Moves, ALeaderWhoseVotersAllLeaveStaysForOneStep) {
  const raft::Configuration now{
      .voters = ids({1, 2, 3}), .learners = ids({4, 5, 6}), .wish = raft::Wish{ids({4, 5, 6})}};
  const catalogue::Step step = next_move(now, cluster(6), {NodeId(2), everybody, everybody});
  EXPECT_EQ(step.voters, ids({2, 5, 6}));
  EXPECT_EQ(step.learners, ids({4}));
}

TEST(Moves, ADrainedNewcomerLosesItsCopyAndGetsNoVote) {
  const Catalogue members =
      catalogue::apply(cluster(5), {.kind = Kind::kDrain, .nodes = ids({4})}).value().catalogue;
  raft::Configuration now{
      .voters = ids({1, 2, 3}), .learners = ids({4}), .wish = raft::Wish{ids({1, 2, 4})}};
  const catalogue::Step step = next_move(now, members, {NodeId(1), everybody, everybody});
  EXPECT_EQ(step.voters, now.voters);
  EXPECT_EQ(step.learners, ids({}));
  EXPECT_FALSE(releases_removed(now, members));
  now.revision = members.revision;
  EXPECT_TRUE(releases_removed(now, members));
}

TEST(Moves, AGroupKeepsARemovedVoterUntilItHasMoved) {
  const Catalogue members =
      catalogue::apply(cluster(5), {.kind = Kind::kRemove, .node = NodeId(4)}).value().catalogue;
  EXPECT_FALSE(releases_removed({.voters = ids({1, 2, 4}), .revision = members.revision}, members));
  EXPECT_TRUE(releases_removed({.voters = ids({1, 2, 5}), .revision = members.revision}, members));
}

TEST(FewCopies, ALearnerStaysWhileItMayHaveTheOnlyWholeCopy) {
  raft::Configuration now{
      .voters = ids({4}), .learners = ids({3}), .wish = raft::Wish{ids({1, 2, 4})}};
  Leader leader{NodeId(4), everybody, everybody};
  EXPECT_EQ(next_move(now, cluster(5), leader).learners, ids({3, 1, 2}));
  now.voters = ids({1, 2, 4});
  EXPECT_EQ(next_move(now, cluster(5), leader).kind, catalogue::Step::Kind::kChange);
  leader.lacks_base = true;
  EXPECT_EQ(next_move(now, cluster(5), leader).waits_for, NodeId(3));
}

TEST(FewCopies, ASoleVoterDoesNotWaitForAWishThatCannotBeMet) {
  const raft::Configuration now{
      .voters = ids({4}), .learners = ids({3}), .wish = raft::Wish{ids({3, 4, 9})}};
  EXPECT_EQ(next_move(now, cluster(5), {NodeId(4), everybody, everybody}).voters, ids({3, 4}));
}

TEST(FewCopies, AJoinAtTheAddressOfAFilledLearnerRemovesNobody) {
  const auto joined = catalogue::apply(cluster(5), {.kind = Kind::kJoin, .address = "host:5"});
  EXPECT_TRUE(joined.value().catalogue.is_fit(NodeId(5)));
}

TEST(PlacementFormats, RecordsHaveGoldenBytesAndMayGrow) {
  const MoveOrder order{GroupId(300), at(2, 9), ids({1, 2, 4}), true};
  std::vector<std::uint8_t> bytes;
  append_record(bytes, order);
  EXPECT_EQ(bytes, (std::vector<std::uint8_t>{9, 0xAC, 2, 2, 9, 3, 1, 2, 4, 1}));
  bytes.push_back(77);
  ++bytes.front();
  EXPECT_EQ(decode_records<MoveOrder>(bytes), std::vector{order});
}

TEST(PlacementFormats, AReportComesBackAndNoPartOfItDoes) {
  const GroupReport report{GroupId(1),
                           at(2, 3),
                           NodeId(4),
                           ids({5}),
                           ids({6}),
                           ids({7}),
                           ids({8}),
                           true,
                           9,
                           MoveState::kBase,
                           NodeId(10),
                           11,
                           ids({12}),
                           13,
                           Index(14),
                           Index(15),
                           Index(16),
                           Index(17),
                           18,
                           19,
                           {20, ~std::uint64_t{0}},
                           true};
  std::vector<std::uint8_t> bytes;
  append_record(bytes, report);
  EXPECT_EQ(decode_records<GroupReport>(bytes), std::vector{report});
  for (bytes.pop_back(); !bytes.empty(); bytes.pop_back()) {
    EXPECT_FALSE(decode_records<GroupReport>(bytes));
    --bytes.front();
    EXPECT_FALSE(decode_records<GroupReport>(bytes));
  }
}

TEST(PlacementFormats, ALineOfCopiesHasGoldenBytes) {
  const Copies copies{
      {GroupId(7), {true, at(3, 4), {Term(2), NodeId(9)}, {Epoch(5), ChunkSeq(6)}}}};
  const std::array<std::uint64_t, 7> golden{0x9'0000'0007, 1, 2, 3, 4, 5, 6};
  const auto bytes = std::as_bytes(std::span(golden));
  EXPECT_TRUE(std::ranges::equal(encode(copies), bytes));
  EXPECT_EQ(decode_copies(bytes), copies);
  EXPECT_FALSE(decode_copies(bytes.first(48)));
}

}  // namespace
}  // namespace sluice::placement::placement_rules_test
