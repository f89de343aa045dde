// engine/group/groups: what enters a leader's log, and what leaves it.
#include "engine/group/groups.h"

#include <gtest/gtest.h>

#include <array>

#include "tests/group/lone_node.h"

namespace sluice::group::groups_test {
namespace {

using Answer = Proposed::Answer;

TEST(Groups, ABatchIsSealedWithThePlaceThatItGets) {
  LoneNode node;
  node.lead();
  const Proposed proposed = node.propose();
  ASSERT_EQ(proposed.answer, Answer::kPlaced);
  EXPECT_EQ(proposed.place.first_index, Index(2)) << "behind the no-op";
  const auto sealed = BatchView::parse_sealed(node.batch_bytes(), node.batch_bytes().size());
  ASSERT_TRUE(sealed);
  EXPECT_EQ(sealed->first_index(), proposed.place.first_index);
  EXPECT_EQ(sealed->term(), proposed.place.term);
  EXPECT_EQ(node.group().index.last_index(), Index(2));
  EXPECT_EQ(node.group().index.last_checksum(), sealed->header_checksum());
  node.commit_all();
  EXPECT_EQ(node.group().raft.commit_index(), Index(2));
}

TEST(Groups, ABatchThatRaftRefusesIsNotInTheLog) {
  LoneNode node;
  const Proposed early = node.propose();
  EXPECT_EQ(early.answer, Answer::kRefused);
  EXPECT_EQ(early.refusal, Errc::kNotLeader);
  EXPECT_EQ(node.group().index.batch_count(), 0u);
}

TEST(Groups, ABatchThatComesBeforeTheNoopIsPlacedBehindIt) {
  LoneNode node;
  node.win_election();
  const Proposed proposed = node.propose();
  ASSERT_EQ(proposed.answer, Answer::kPlaced);
  EXPECT_EQ(proposed.place.first_index, Index(2));
  EXPECT_FALSE(node.group().raft.noop_due());
}

TEST(Groups, WithoutRoomNothingIsDoneAndTheNextTryIsTaken) {
  constexpr std::size_t kHalfAChunk = LoneNode::kChunkBytesMax / 2;
  LoneNode node;
  node.lead();
  // Nothing completes meanwhile, so that the chunks in flight are soon as many as there may be.
  Proposed proposed = node.propose(kHalfAChunk);
  while (proposed.answer == Answer::kPlaced) proposed = node.propose(kHalfAChunk);
  ASSERT_EQ(proposed.answer, Answer::kLater);
  const Index last_index = node.group().raft.log().last_index();
  EXPECT_EQ(node.group().index.last_index(), last_index);
  node.commit_all();
  proposed = node.propose(kHalfAChunk);
  ASSERT_EQ(proposed.answer, Answer::kPlaced);
  EXPECT_EQ(proposed.place.first_index, last_index.next());
}

TEST(Groups, AFullDiskRefusesTheNoteOfACopyButNoTrim) {
  LoneNode node;
  node.lead();
  node.group().raft.on_conditions({.disk_full = true});
  alignas(8) std::array<std::byte, 128> buffer{};
  BatchBuilder builder(buffer, {.cluster = LoneNode::kCluster,
                                .kind = BatchKind::kNoop,
                                .producer = ProducerId(7),
                                .first_sequence = Sequence(1)});
  ASSERT_TRUE(builder.append({}));
  const auto note = std::span(buffer).first(builder.finish().size_bytes());
  EXPECT_EQ(node.groups().propose(node.group(), note).refusal, Errc::kNoSpace);
  EXPECT_EQ(node.groups().propose_trim(node.group(), Index(2)).answer, Answer::kPlaced);
}

TEST(Groups, ATrimIsAppliedWhenItIsCommitted) {
  LoneNode node;
  node.lead();
  for (int i = 0; i < 3; ++i) ASSERT_EQ(node.propose().answer, Answer::kPlaced);
  node.commit_all();
  Groups& groups = node.groups();
  Group& group = node.group();
  EXPECT_EQ(groups.trim_problem(group, Index(6)), Errc::kInvalidRequest);
  ASSERT_EQ(groups.trim_problem(group, Index(4)), Errc::kOk);
  ASSERT_EQ(groups.propose_trim(group, Index(4)).answer, Answer::kPlaced);
  groups.apply_trims(group);
  EXPECT_EQ(group.index.first_index(), Index(1));
  node.commit_all();
  groups.apply_trims(group);
  EXPECT_EQ(group.index.first_index(), Index(4));
  EXPECT_EQ(group.index.batch_count(), 2u) << "the last batch and the trim";
}

TEST(Groups, UnderAWeakPolicyAMarkForABaseIsCommittedOnlyFromTheDisk) {
  LoneNode node;
  node.lead();
  Groups& groups = node.groups();
  Group& group = node.group();
  storage::GroupCommit& commit = node.commit();
  commit.set_fsync({FsyncPolicy::Kind::kNever});
  const auto is_committed_when_written = [&] {
    const ChunkSeq seq = group.index.find(group.index.last_index())->location.seq;
    while (commit.stable_seq() < seq) {
      commit.pump();
      node.io().run_once();
    }
    EXPECT_LT(commit.log().durable_seq(), seq);
    groups.on_chunks_stable(commit.stable_seq(), commit.log().durable_seq());
    groups.apply_trims(group);
    return group.raft.commit_index() == group.index.last_index();
  };
  ASSERT_EQ(groups.propose_compaction(group, {.from = Index(1)}).answer, Answer::kPlaced);
  EXPECT_TRUE(is_committed_when_written());
  const Proposed mark = groups.propose_compaction(group, {.from = Index(1), .wants_base = true});
  ASSERT_EQ(mark.answer, Answer::kPlaced);
  ASSERT_FALSE(is_committed_when_written());
  // The change of the policy has begun a sync, and the mark needs one after that.
  while (group.raft.commit_index() < mark.place.first_index) {
    node.io().run_once();
    groups.on_chunks_stable(commit.stable_seq(), commit.log().durable_seq());
  }
  groups.apply_trims(group);
  ASSERT_EQ(node.propose().answer, Answer::kPlaced);
  EXPECT_TRUE(is_committed_when_written());
}

// Entries of producers that take turns: each is remembered by itself, and all that is remembered of
// them does not fit into one chunk.
TEST(Groups, ATrimDoesNotFailForWhatIsRememberedOfProducers) {
  constexpr std::uint64_t kProducers = 3, kSequences = 1000;
  static_assert(kProducers * kSequences * 40 > LoneNode::kChunkBytesMax);
  LoneNode node;
  node.lead();
  const Index before = node.group().index.last_index();
  for (std::uint64_t sequence = 1; sequence <= kSequences; ++sequence) {
    for (std::uint64_t producer = 1; producer <= kProducers; ++producer) {
      while (node.propose(8, ProducerId(producer), Sequence(sequence)).answer != Answer::kPlaced) {
        node.commit_all();
      }
    }
  }
  node.commit_all();
  const Index first = before + kProducers * kSequences;
  ASSERT_EQ(node.groups().propose_trim(node.group(), first).answer, Answer::kPlaced);
  node.commit_all();
  node.groups().apply_trims(node.group());
  EXPECT_EQ(node.group().index.first_index(), first);
  node.write();

  node.start();
  const ProducerTable& producers = node.group().producers;
  for (std::uint64_t producer = 1; producer <= kProducers; ++producer) {
    const auto check = [&](std::uint64_t sequence) {
      return producers.check({.id = ProducerId(producer)}, Sequence(sequence), 1).answer;
    };
    EXPECT_EQ(check(kSequences + 1), ProducerTable::Answer::kNew);
    EXPECT_EQ(check(kSequences + 2), ProducerTable::Answer::kGap);
    EXPECT_EQ(check(kSequences - 400), ProducerTable::Answer::kKnown);
    EXPECT_EQ(check(1), ProducerTable::Answer::kKnown);
  }
}

TEST(Groups, ASmallerTrimDoesNotReplaceOneThatWaitsForRoom) {
  LoneNode node;
  node.lead();
  for (int i = 0; i < 6; ++i) ASSERT_EQ(node.propose().answer, Answer::kPlaced);
  node.commit_all();
  Groups& groups = node.groups();
  Group& group = node.group();
  for (const std::uint64_t first : {6u, 4u}) {
    ASSERT_EQ(groups.propose_trim(group, Index(first)).answer, Answer::kPlaced);
  }
  node.commit_all();
  // Nothing completes meanwhile, so that there is soon no room.
  for (const std::size_t entry_bytes : {LoneNode::kChunkBytesMax / 2, 1u}) {
    while (node.propose(entry_bytes).answer == Answer::kPlaced) {
    }
  }
  groups.apply_trims(group);
  ASSERT_EQ(group.index.first_index(), Index(1));
  node.commit_all();
  groups.do_due_work();
  EXPECT_EQ(group.index.first_index(), Index(6));
}

TEST(Groups, S36_ANewLeaderBesideAFullFollowerTakesATrimUpToTheEndOfItsLog) {
  LoneNode node;
  Groups& groups = node.groups();
  node.add({NodeId(1), NodeId(2), NodeId(3)});
  Group& group = node.group();
  raft::Raft& raft = group.raft;
  node.win_votes();
  groups.propose_noop(group);
  ASSERT_EQ(node.propose().answer, Answer::kPlaced);
  const auto full_follower_holds = [&](Index index) {
    raft.step(NodeId(2),
              raft::AppendReply{.term = raft.term(), .match_index = index, .disk_full = true});
  };
  EXPECT_EQ(groups.trim_problem(group, Index(3)), Errc::kInvalidRequest) << "nobody is full";
  full_follower_holds(Index{});
  EXPECT_EQ(groups.trim_problem(group, Index(4)), Errc::kInvalidRequest) << "beyond the log";
  ASSERT_EQ(groups.trim_problem(group, Index(3)), Errc::kOk);
  ASSERT_EQ(groups.propose_trim(group, Index(3)).answer, Answer::kPlaced);
  while (raft.durable_index() < Index(3)) node.write();
  groups.apply_trims(group);
  EXPECT_EQ(group.index.first_index(), Index(1)) << "the trim is not committed";

  raft.on_append_sent(NodeId(2), Index(1), 104);
  full_follower_holds(Index(1));
  ASSERT_EQ(raft.commit_index(), Index(1));
  EXPECT_EQ(groups.trim_problem(group, Index(3)), Errc::kInvalidRequest) << "it can commit";
}

/// A no-op, and committed batches from index 2 to 5.
void lead_with_run(LoneNode& node) {
  node.lead();
  for (int i = 0; i < 4; ++i) ASSERT_EQ(node.propose().answer, Answer::kPlaced);
  node.commit_all();
}

TEST(Groups, ATrimInsideAFoldedRunIsProposedAfterTheUnfolding) {
  LoneNode node;
  lead_with_run(node);
  node.fold(Index(2), Index(5));
  EXPECT_EQ(node.groups().propose_trim(node.group(), Index(4)).answer, Answer::kLater);
  ASSERT_TRUE(node.unfold_if_wanted());
  EXPECT_EQ(node.groups().propose_trim(node.group(), Index(4)).answer, Answer::kPlaced);
}

TEST(Groups, ACommittedTrimInsideAFoldedRunWaitsForTheUnfolding) {
  LoneNode node;
  lead_with_run(node);
  ASSERT_EQ(node.groups().propose_trim(node.group(), Index(4)).answer, Answer::kPlaced);
  node.commit_all();
  node.fold(Index(2), Index(5));
  node.groups().apply_trims(node.group());
  node.groups().do_due_work();
  EXPECT_EQ(node.group().index.first_index(), Index(1));
  ASSERT_TRUE(node.unfold_if_wanted());
  node.groups().do_due_work();
  EXPECT_EQ(node.group().index.first_index(), Index(4));
}

TEST(Groups, ATrimThatWaitsForAnUnfoldingAsksAgainWithATickAndNotInEachRound) {
  LoneNode node;
  lead_with_run(node);
  ASSERT_EQ(node.groups().propose_trim(node.group(), Index(4)).answer, Answer::kPlaced);
  node.commit_all();
  node.fold(Index(2), Index(5));
  node.groups().apply_trims(node.group());
  auto& wanted = node.commit().obstacles().runs();
  ASSERT_EQ(wanted.size(), 1u);
  wanted.clear();  // as after a read that failed
  node.groups().do_due_work();
  EXPECT_TRUE(wanted.empty());
  node.groups().wake_some_trims();
  node.groups().do_due_work();
  EXPECT_EQ(wanted.size(), 1u);
}

TEST(Groups, ATrimInsideALostRunEndsBeforeIt) {
  LoneNode node;
  lead_with_run(node);
  node.fold(Index(2), Index(5));
  node.commit().obstacles().give_up(*node.group().index.find(Index(2)));
  ASSERT_EQ(node.groups().propose_trim(node.group(), Index(4)).answer, Answer::kPlaced);
  node.commit_all();
  node.groups().apply_trims(node.group());
  EXPECT_EQ(node.group().index.first_index(), Index(2));
}

TEST(Groups, ATrimInsideALostGapGoesOnAfterItsRepair) {
  LoneNode node;
  lead_with_run(node);
  node.commit().obstacles().give_up(node.lose(Index(2), Index(5)));
  ASSERT_EQ(node.groups().propose_trim(node.group(), Index(4)).answer, Answer::kPlaced);
  node.commit_all();
  node.groups().apply_trims(node.group());
  node.groups().do_due_work();
  EXPECT_EQ(node.group().index.first_index(), Index(2));
  node.find_lost();
  node.groups().do_due_work();
  EXPECT_EQ(node.group().index.first_index(), Index(4));
}

TEST(Groups, ATrimDropsAWholeRunWithoutUnfoldingIt) {
  LoneNode node;
  lead_with_run(node);
  node.fold(Index(2), Index(5));
  ASSERT_EQ(node.groups().propose_trim(node.group(), Index(6)).answer, Answer::kPlaced);
  node.commit_all();
  const Epoch epoch = node.group().index.find(Index(2))->location.epoch;
  node.groups().apply_trims(node.group());
  EXPECT_EQ(node.group().index.first_index(), Index(6));
  EXPECT_EQ(node.commit().log().segments().find(epoch)->live_batches, 1u) << "the trim itself";
  EXPECT_TRUE(node.commit().obstacles().runs().empty());
}

}  // namespace
}  // namespace sluice::group::groups_test
