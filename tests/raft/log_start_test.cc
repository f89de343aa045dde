// Followers whose next entries are gone from the leader's log (Raft §7, for a plain log).
#include "tests/raft/lab.h"

namespace sluice::raft {
namespace {

bool start(Raft& raft, std::uint64_t term, std::uint64_t prev_index, std::uint64_t prev_term,
           std::uint32_t from = 2) {
  return raft.step(node(from), LogStart{Term(term), Index(prev_index), Term(prev_term)});
}

TEST(RaftLogStart, AFollowerBehindATrimGoesOnFromTheBeginning) {
  Lab lab(3);
  const std::uint32_t leader = lab.elect();
  const std::uint32_t behind = lab.follower();
  lab.stop(behind);
  for (int i = 0; i < 10; ++i) lab.propose(leader);
  lab.at(leader).trim_to(Index(8));
  lab.start(behind, {}, LogView());
  ASSERT_TRUE(lab.run_until(
      [&] { return lab.at(behind).commit_index() == lab.at(leader).commit_index(); }));
  EXPECT_EQ(lab.at(behind).log().first_index(), Index(8));
  EXPECT_FALSE(lab.at(leader).progress(node(behind))->regressed());
}

TEST(RaftLogStart, NothingIsAcknowledgedBeforeTheBeginningIsDurable) {
  Raft raft = make_follower(3, 5, {1, 1, 1});
  ASSERT_TRUE(start(raft, 5, 9, 4));
  EXPECT_EQ(raft.commit_index(), Index(9));
  EXPECT_EQ(raft.log().last_index(), Index(9));
  raft.outbox().clear();
  append(raft, {.term = 5, .prev_index = 9, .prev_term = 4, .commit_index = 9});
  EXPECT_EQ(take_append_reply(raft)->match_index, Index(0));
  raft.on_durable(Index(9), Term(4));
  EXPECT_EQ(take_append_reply(raft)->match_index, Index(9));
}

TEST(RaftLogStart, ALogThatReachesToThePlaceAndAgreesStays) {
  Raft raft = make_follower(3, 5, {1, 1, 1, 2, 2});
  EXPECT_FALSE(start(raft, 5, 3, 1));
  EXPECT_EQ(raft.log().last_index(), Index(5));
  EXPECT_EQ(raft.commit_index(), Index(3));
  EXPECT_EQ(take_append_reply(raft)->match_index, Index(3));
}

TEST(RaftLogStart, ADivergentTailIsDroppedWhole) {
  Raft raft = make_follower(3, 5, {1, 1, 2, 2, 2, 2});
  EXPECT_TRUE(start(raft, 5, 4, 3));
  EXPECT_EQ(raft.log().last_index(), Index(4));
  EXPECT_EQ(raft.log().last_term(), Term(3));
}

TEST(RaftLogStart, ALateOneDestroysNothing) {
  Raft raft = make_follower(3, 5);
  ASSERT_TRUE(start(raft, 5, 4, 3));
  append(raft, {.term = 5, .prev_index = 4, .prev_term = 3, .commit_index = 6}, {5, 5, 5});
  EXPECT_FALSE(start(raft, 5, 4, 3)) << "it came twice";
  EXPECT_FALSE(start(raft, 5, 2, 1)) << "and one of before";
  EXPECT_EQ(raft.log().last_index(), Index(7));
  EXPECT_EQ(raft.commit_index(), Index(6));
}

TEST(RaftLogStart, TheLeaderOfAnOlderTermIsRefused) {
  Raft raft = make_follower(3, 6, {1, 1});
  EXPECT_FALSE(start(raft, 5, 9, 4));
  EXPECT_EQ(raft.log().last_index(), Index(2));
  const auto reply = take_append_reply(raft);
  ASSERT_TRUE(reply);
  EXPECT_TRUE(reply->rejected);
  EXPECT_EQ(reply->term, Term(6));
}

TEST(RaftLogStart, WritesUnderWayAreNotTakenForLaterOnes) {
  Raft raft = make_follower(3, 3);
  append(raft, {.term = 3}, {3, 3, 3});  // none of them durable yet
  ASSERT_TRUE(start(raft, 4, 2, 2, 3));
  raft.on_durable(Index(3), Term(3));
  EXPECT_EQ(raft.durable_index(), Index(0));
  EXPECT_FALSE(start(raft, 4, 7, 4, 3)) << "not twice, until the first is durable";
  raft.on_durable(Index(2), Term(2));
  EXPECT_EQ(raft.durable_index(), Index(2));
  EXPECT_TRUE(start(raft, 4, 7, 4, 3));
}

TEST(RaftLogStart, AFollowerThatLacksTrimmedEntriesGetsIt) {
  Raft raft = make_follower(3, 1, {1, 1, 1});
  make_leader(raft, 3);
  log_durable(raft);
  for (const std::uint32_t follower : {2u, 3u}) {
    send_all(raft, follower);
    accept(raft, follower, follower == 2 ? Index(4) : Index(1));
  }
  ASSERT_EQ(raft.commit_index(), Index(4));
  raft.trim_to(Index(4));
  raft.on_link_up(node(3));
  const auto plan = raft.plan_append(node(3));
  ASSERT_TRUE(plan);
  EXPECT_TRUE(plan->log_start);
  EXPECT_EQ(plan->request.prev_index, Index(3));
  raft.on_start_sent(node(3));
  accept(raft, 3, Index(3));
  EXPECT_EQ(send_all(raft, 3)->next_index, Index(4));
}

TEST(RaftLogStart, AFollowerThatEndsWithAnOlderTermWhereTheLogBeginsGetsItAtOnce) {
  Raft raft = make_follower(3, 2, {1, 2, 2, 2, 2, 2});
  make_leader(raft, 3);
  log_durable(raft);
  send_all(raft, 2);
  accept(raft, 2, Index(7));
  raft.trim_to(Index(4));
  // Node 3 has three entries of term 1.
  send_all(raft, 3);
  reject(raft, 3, 6, 3, 1);
  const auto plan = raft.plan_append(node(3));
  ASSERT_TRUE(plan);
  EXPECT_TRUE(plan->log_start);
}

TEST(RaftLogStart, AFollowerWithoutRoomForItIsAskedWithHeartbeatsOnly) {
  Raft raft = make_follower(3, 1, {1, 1, 1});
  make_leader(raft, 3);
  log_durable(raft);
  send_all(raft, 2);
  accept(raft, 2, Index(4));
  raft.trim_to(Index(4));
  // Node 3 is empty.
  send_all(raft, 3);
  reject(raft, 3, 3, 0, 0);
  ASSERT_TRUE(raft.plan_append(node(3))->log_start);
  raft.on_start_sent(node(3));
  EXPECT_EQ(raft.plan_append(node(3)), std::nullopt) << "it was dropped without an answer";
  tick(raft, kHeartbeatTicks);
  EXPECT_FALSE(send_all(raft, 3)->log_start);
  reject(raft, 3, 3, 0, 0);
  EXPECT_TRUE(raft.plan_append(node(3))->log_start);
}

}  // namespace
}  // namespace sluice::raft
