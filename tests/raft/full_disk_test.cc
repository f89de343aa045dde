// Leading and following where disks have no room for entries of clients (S36).
#include "tests/raft/lab.h"

namespace sluice::raft {
namespace {

void answer(Raft& raft, std::uint32_t from, bool disk_full) {
  raft.step(node(from), AppendReply{.term = raft.term(),
                                    .match_index = raft.log().last_index(),
                                    .disk_full = disk_full});
}

/// A leader of three whose no-op is committed.
Raft make_leader_of_three() {
  Raft raft = make_follower(3, 1);
  make_leader(raft, 3);
  log_durable(raft);
  for (const std::uint32_t other : {2u, 3u}) {
    send_all(raft, other);
    answer(raft, other, false);
  }
  take_outbox(raft);
  return raft;
}

TEST(RaftFullDisk, S36_EntriesNeedRoomOnTheLeaderAndOnAMajority) {
  Raft raft = make_leader_of_three();
  EXPECT_EQ(raft.full_node(), kNoNode);
  answer(raft, 3, true);
  EXPECT_EQ(raft.full_node(), kNoNode) << "the others are a majority";
  answer(raft, 2, true);
  EXPECT_NE(raft.full_node(), kNoNode);
  answer(raft, 3, false);
  EXPECT_EQ(raft.full_node(), kNoNode);
  raft.on_conditions({.disk_full = true});
  answer(raft, 2, false);
  EXPECT_EQ(raft.full_node(), node(1));
}

/// Its state machine would refuse commands long after the disks have room again.
TEST(RaftFullDisk, S36_AFormerLeaderNamesNoFullNode) {
  for (const bool hears_later_term : {true, false}) {
    Raft raft = make_leader_of_three();
    raft.on_conditions({.disk_full = true});
    ASSERT_EQ(raft.full_node(), node(1));
    if (hears_later_term) {
      raft.step(node(2), AppendReply{.term = raft.term().next()});
    } else {
      raft.retire();
    }
    ASSERT_NE(raft.role(), Role::kLeader);
    EXPECT_EQ(raft.full_node(), kNoNode);
  }
}

TEST(RaftFullDisk, S36_AFullLeaderHandsOverToANodeWithRoom) {
  Raft raft = make_leader_of_three();
  answer(raft, 2, true);
  raft.on_conditions({.disk_full = true});
  tick(raft, kHeartbeatTicks);
  EXPECT_EQ(raft.transfer_to(), node(3));
}

TEST(RaftFullDisk, S36_AFullLeaderStaysWithItsOwnClientsUntilAMajorityHasRoom) {
  Raft raft = make_leader_of_three();
  answer(raft, 2, true);
  raft.on_conditions({.disk_full = true, .own_clients = true});
  tick(raft, kHeartbeatTicks);
  EXPECT_EQ(raft.transfer_to(), kNoNode);
  answer(raft, 2, false);
  tick(raft, kHeartbeatTicks);
  EXPECT_NE(raft.transfer_to(), kNoNode);
}

TEST(RaftFullDisk, S36_TheRoomOfASilentOrAbsentFollowerIsUnknown) {
  Raft raft = make_follower(3, 1);
  make_leader(raft, 3);
  log_durable(raft);
  send_all(raft, 2);
  answer(raft, 2, true);
  EXPECT_EQ(raft.room_of_majority(), Raft::Room::kUnknown);
  send_all(raft, 3);
  answer(raft, 3, false);
  EXPECT_EQ(raft.room_of_majority(), Raft::Room::kYes);
  raft.on_link_down(node(3));
  EXPECT_EQ(raft.room_of_majority(), Raft::Room::kUnknown);
  raft.on_conditions({.disk_full = true});
  EXPECT_EQ(raft.room_of_majority(), Raft::Room::kNo);
}

TEST(RaftFullDisk, S36_AFullLeaderStaysIfNobodyHasRoom) {
  Raft raft = make_leader_of_three();
  raft.on_conditions({.disk_full = true});
  for (std::uint32_t i = 0; i < 10 * kTicksMin; ++i) {
    answer(raft, 2, true);
    answer(raft, 3, true);
    tick(raft, 1);
  }
  EXPECT_EQ(raft.role(), Role::kLeader);
  EXPECT_EQ(raft.transfer_to(), kNoNode);
}

TEST(RaftFullDisk, S36_ATrimPassesTheBoundThatEntriesHaveReached) {
  Raft raft = make_leader_of_three();
  for (int i = 0; i < 20; ++i) propose(raft);
  EXPECT_EQ(raft.propose(1, kBytes).error(), Errc::kOverloaded);
  answer(raft, 2, true);
  answer(raft, 3, true);
  EXPECT_TRUE(raft.propose(1, kBytes).has_value()) << "the entries wait for the room that it makes";
}

TEST(RaftFullDisk, S36_AFullNodeCampaignsWhenNobodyElseDoes) {
  Raft raft = make_follower(3, 1, {1});
  raft.on_conditions({.disk_full = true});
  tick(raft, 3 * kTicksMin);
  EXPECT_TRUE(take_outbox(raft).vote_requests.empty());
  tick(raft, 4 * kTicksMin);
  EXPECT_FALSE(take_outbox(raft).vote_requests.empty());
}

TEST(RaftFullDisk, S36_AFullFollowerIsToldWhereTheLogBegins) {
  Raft raft = make_leader_of_three();
  raft.trim_to(Index(2));
  answer(raft, 3, true);
  tick(raft, kHeartbeatTicks);
  const auto told = take_controls(raft, Control::Kind::kLogBegins);
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].to, node(3));
  EXPECT_EQ(told[0].control.index, Index(2));

  Raft follower = make_follower(3, 1, {1, 1});
  append(follower, {.term = 2, .prev_index = 2, .prev_term = 1, .commit_index = 2});
  follower.step(node(3), {.kind = Control::Kind::kLogBegins, .term = Term(2), .index = Index(2)});
  EXPECT_EQ(follower.leader_begins_at(), Index(0)) << "node 3 does not lead";
  follower.step(node(2), {.kind = Control::Kind::kLogBegins, .term = Term(2), .index = Index(2)});
  EXPECT_EQ(follower.leader_begins_at(), Index(2));
}

}  // namespace
}  // namespace sluice::raft
