// Nodes that know of a damaged batch in their logs.
#include "tests/raft/test_node.h"

namespace sluice::raft {
namespace {

TEST(RaftHole, AFollowerAcknowledgesNothingBehindItUntilItIsRepaired) {
  Raft raft = make_follower(3, 2, {1, 1, 1});
  raft.on_hole(Index(2));
  ASSERT_TRUE(append(raft, {.term = 2, .prev_index = 3, .prev_term = 1}, {2}).accepted);
  log_durable(raft);
  EXPECT_EQ(take_append_reply(raft).value().match_index, Index(1));
  append(raft, {.term = 2, .prev_index = 4, .prev_term = 2});
  EXPECT_EQ(take_append_reply(raft).value().match_index, Index(1));
  raft.on_hole(Index{});
  EXPECT_EQ(take_append_reply(raft).value().match_index, Index(4));
}

TEST(RaftHole, ItGoesWithTheEntriesThatALeaderReplaces) {
  Raft raft = make_follower(3, 2, {1, 1, 1});
  raft.on_hole(Index(2));
  ASSERT_TRUE(append(raft, {.term = 2, .prev_index = 1, .prev_term = 1}, {2}).accepted);
  log_durable(raft);
  EXPECT_EQ(take_append_reply(raft).value().match_index, Index(2));
}

TEST(RaftHole, ALeaderNeedsAMajorityWithoutItself) {
  for (const bool is_repaired : {false, true}) {
    Raft raft = make_follower(3, 1, {1, 1});
    make_leader(raft, 3);
    raft.on_hole(Index(2));
    log_durable(raft);
    send_all(raft, 2);
    send_all(raft, 3);
    accept(raft, 2, Index(3));
    EXPECT_EQ(raft.commit_index(), Index(0));
    is_repaired ? raft.on_hole(Index{}) : accept(raft, 3, Index(3));
    EXPECT_EQ(raft.commit_index(), Index(3));
  }
}

}  // namespace
}  // namespace sluice::raft
