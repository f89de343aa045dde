// The state of reads, transfers and rest, without a Raft around it.
#include <gtest/gtest.h>

#include "engine/raft/read_index.h"
#include "engine/raft/rest.h"
#include "engine/raft/transfer.h"

namespace sluice::raft {
namespace {

TEST(PendingReads, ALaterReaderGetsAQuestionOfItsOwn) {
  PendingReads reads(100);
  EXPECT_TRUE(reads.ask());
  EXPECT_FALSE(reads.ask());
  EXPECT_TRUE(reads.on_answer(101, Index(7)));
  EXPECT_EQ(reads.answered(), 101U);
  EXPECT_FALSE(reads.on_answer(102, Index(5)));
  EXPECT_FALSE(reads.waits());
  EXPECT_EQ(reads.index(), Index(7));
}

TEST(PendingReads, AnswersToOtherQuestionsChangeNothing) {
  PendingReads reads(100);
  ASSERT_TRUE(reads.ask());
  for (const std::uint64_t number : {1U, 100U, 102U})
    EXPECT_FALSE(reads.on_answer(number, Index(9)));
  EXPECT_TRUE(reads.waits());
  EXPECT_EQ(reads.index(), Index{});
}

TEST(PendingReads, OnlyAnOpenQuestionIsRepeated) {
  PendingReads reads;
  EXPECT_FALSE(reads.tick(1));
  ASSERT_TRUE(reads.ask());
  EXPECT_FALSE(reads.tick(2));
  EXPECT_TRUE(reads.tick(2));
  reads.on_sent();
  EXPECT_FALSE(reads.tick(2));
}

TEST(ReadRounds, AQuestionDuringARoundWaitsForTheNext) {
  ReadRounds rounds;
  rounds.queue(rounds.own(), 1);
  rounds.begin(Index(4));
  rounds.queue(rounds.own(), 2);
  EXPECT_FALSE(rounds.is_due());
  EXPECT_EQ(rounds.end(), 1U);
  ASSERT_TRUE(rounds.is_due());
  rounds.begin(Index(6));
  EXPECT_EQ(rounds.end(), 2U);
  EXPECT_EQ(rounds.index(), Index(6));
  EXPECT_FALSE(rounds.is_due());
}

TEST(ReadRounds, NothingOfAnEarlierLeadershipCounts) {
  ReadRounds rounds;
  rounds.queue(rounds.own(), 1);
  rounds.begin(Index(4));
  ReadQuestions peer{.confirmed = rounds.number()};
  ASSERT_TRUE(rounds.is_confirmed_by(peer));
  rounds.reset();
  rounds.queue(peer, 8);
  ASSERT_TRUE(rounds.is_due());
  rounds.begin(Index(9));
  EXPECT_FALSE(rounds.is_confirmed_by(peer));
  EXPECT_EQ(rounds.end(), 0U);
}

TEST(TransferState, ASuccessorIsAwaitedOnlyIfTheTransferHasNotTimedOut) {
  Transfer transfer;
  for (const int ticks : {3, 2}) {
    transfer.begin(NodeId(2));
    for (int i = 0; i < ticks; ++i) transfer.tick(3);
    transfer.on_leadership_ended();
    EXPECT_EQ(transfer.awaits_successor(), ticks < 3);
  }
}

TEST(TransferState, ARepeatedInvitationDoesNotExtendThePoll) {
  Transfer transfer;
  EXPECT_TRUE(transfer.on_invited(2));
  EXPECT_FALSE(transfer.tick_poll());
  EXPECT_FALSE(transfer.on_invited(2));
  EXPECT_TRUE(transfer.tick_poll());
  EXPECT_FALSE(transfer.tick_poll());
}

TEST(TransferState, TheInvitationOutlastsThePoll) {
  Transfer transfer;
  ASSERT_TRUE(transfer.on_invited(2));
  transfer.end_poll();
  EXPECT_FALSE(transfer.polls());
  EXPECT_TRUE(transfer.invited());
  transfer.forget_invitation();
  EXPECT_FALSE(transfer.invited());
}

TEST(RestState, CalmTicksCountOnlyInARow) {
  Rest rest;
  EXPECT_FALSE(rest.count_calm_tick(2));
  rest.end_calm();
  EXPECT_FALSE(rest.count_calm_tick(2));
  EXPECT_TRUE(rest.count_calm_tick(2));
}

TEST(RestState, AProposalAllowsOneEarlyRest) {
  Rest rest;
  EXPECT_FALSE(rest.has_proposed());
  rest.on_proposal();
  EXPECT_TRUE(rest.has_proposed());
  rest.begin_as_leader();
  EXPECT_TRUE(rest.end());
  EXPECT_FALSE(rest.end());
  EXPECT_FALSE(rest.has_proposed());
}

}  // namespace
}  // namespace sluice::raft
