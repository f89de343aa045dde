// engine/local_client for writers: epochs, conditions, atomic batches, and where a log ends.
#include <gtest/gtest.h>

#include <limits>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "engine/local/local_client.h"
#include "tests/engine/nodes.h"

namespace sluice {
namespace {

using client::Condition;
using client::Status;
using Kind = Condition::Kind;

constexpr ProducerId kWriter(7);

class LocalWriterTest : public testing::Test {
 protected:
  void start(const LocalOptions& local = {}) {
    nodes_ = std::make_unique<Nodes>(Nodes::Options{});
    await_leadership(engine());
    auto made = engine().local_client(local, heard_);
    ASSERT_TRUE(made) << made.error();
    client_ = std::move(*made);
  }
  Engine& engine() { return *nodes_->node(0); }

  static LocalEpochAppend in(std::uint16_t epoch, std::uint64_t sequence,
                             const Condition& condition = {}) {
    return {.producer = kWriter,
            .epoch = ProducerEpoch(epoch),
            .sequence = Sequence(sequence),
            .condition = condition};
  }
  /// Begins an epoch of the writer.
  void begin(std::uint16_t epoch, std::uint64_t first = 0) {
    const std::uint64_t tag = 1000 + epoch;
    ASSERT_EQ(
        client_->begin_epoch(
            tag, {.producer = kWriter, .epoch = ProducerEpoch(epoch), .first = Sequence(first)}),
        Errc::kOk);
    settle(*client_);
    ASSERT_EQ(heard_.status(tag), Status::kOk) << code_name(heard_.code(tag));
  }
  const client::AppendOutcome& write(std::uint64_t tag, const LocalEpochAppend& where,
                                     std::string_view text = "x") {
    EXPECT_EQ(client_->append_in_epoch(tag, where, bytes_of(text)), Errc::kOk);
    settle(*client_);
    return heard_.outcomes.at(tag);
  }
  const client::LogEndOutcome& ask_end(std::uint64_t tag, const LocalLogEnd& question = {}) {
    EXPECT_EQ(client_->log_end(tag, question), Errc::kOk);
    settle(*client_);
    return heard_.log_ends.at(tag);
  }

  std::unique_ptr<Nodes> nodes_;
  Heard heard_;
  std::unique_ptr<LocalClient> client_;
};

TEST_F(LocalWriterTest, ANewEpochFencesTheWriterBefore) {
  start();
  begin(1);
  EXPECT_EQ(write(1, in(1, 0)).status, Status::kOk);
  begin(2, 1);
  const auto& fenced = write(2, in(1, 1));
  EXPECT_EQ(fenced.status, Status::kRefused);
  EXPECT_EQ(fenced.code, Errc::kFenced);
  EXPECT_EQ(fenced.expected, Sequence(2)) << "the newest epoch";
  EXPECT_EQ(write(3, in(2, 1)).status, Status::kOk);
  ASSERT_EQ(client_->begin_epoch(4, {.producer = kWriter, .epoch = ProducerEpoch(2)}), Errc::kOk);
  settle(*client_);
  EXPECT_EQ(heard_.code(4), Errc::kFenced) << "each number begins once";
}

TEST_F(LocalWriterTest, DataOfAnEpochThatDidNotBeginIsRefused) {
  start();
  ASSERT_EQ(client_->append_in_epoch(1, in(3, 0), bytes_of("x")), Errc::kOk);
  client_->flush();
  ASSERT_EQ(client_->append_in_epoch(2, in(3, 1), bytes_of("x")), Errc::kOk);
  settle(*client_);
  EXPECT_EQ(heard_.code(1), Errc::kUnknownProducer);
  EXPECT_EQ(heard_.code(2), Errc::kUnknownProducer);
}

TEST_F(LocalWriterTest, S93_AnEntryLandsOnlyBehindTheOneThatItsConditionNames) {
  start();
  begin(1);
  const client::LogEndOutcome end = ask_end(1);
  const Condition here{.kind = Kind::kLastIs, .index = end.data_index, .term = end.data_term};
  const client::AppendOutcome first = write(2, in(1, 0, here));
  ASSERT_EQ(first.status, Status::kOk) << code_name(first.code);
  const client::AppendOutcome second = write(3, in(1, 1, here));
  EXPECT_EQ(second.status, Status::kRefused);
  EXPECT_EQ(second.code, Errc::kConflict);
  EXPECT_EQ(second.index, first.index) << "where committed data ends";
  EXPECT_EQ(second.term, first.term);
  EXPECT_EQ(write(4, in(1, 1, {.kind = Kind::kLastIsMine})).status, Status::kOk);
  // Somebody else's entry comes between.
  ASSERT_EQ(client_->append(5, {}, bytes_of("y")), Errc::kOk);
  EXPECT_EQ(write(6, in(1, 2, {.kind = Kind::kLastIsMine})).code, Errc::kConflict);
  EXPECT_EQ(write(7, in(1, 2)).status, Status::kOk);
}

TEST_F(LocalWriterTest, ARetryIsLookedForBeforeItsCondition) {
  start();
  begin(1);
  const client::LogEndOutcome end = ask_end(1);
  const Condition here{.kind = Kind::kLastIs, .index = end.data_index, .term = end.data_term};
  const client::AppendOutcome first = write(2, in(1, 0, here));
  const client::AppendOutcome again = write(3, in(1, 0, here));
  EXPECT_EQ(again.status, Status::kOk) << code_name(again.code);
  EXPECT_EQ(again.index, first.index);
  EXPECT_TRUE(again.duplicate);
}

TEST_F(LocalWriterTest, TheEndOfALogSaysWhereItsProducerStands) {
  start();
  begin(4, 10);
  const client::AppendOutcome last = write(1, in(4, 10));
  const LocalLogEnd question{.producer = kWriter, .with_epochs = true};
  const client::LogEndOutcome end = ask_end(2, question);
  ASSERT_EQ(end.code, Errc::kOk);
  EXPECT_EQ(end.data_index, last.index);
  EXPECT_EQ(end.data_term, last.term);
  EXPECT_EQ(end.commit_index, last.index) << "the question adds no entry";
  ASSERT_TRUE(end.producer);
  EXPECT_EQ(end.producer->epoch, ProducerEpoch(4));
  EXPECT_FALSE(end.producer->fence);
  EXPECT_EQ(end.producer->next, Sequence(11));
  EXPECT_EQ(end.producer->last_index, last.index);
  EXPECT_FALSE(ask_end(3, {.producer = kWriter}).producer) << "another one, without epochs";
}

TEST_F(LocalWriterTest, AnAtomicBatchLandsWholeWithOneOutcome) {
  start();
  begin(1);
  ASSERT_EQ(client_->append_in_epoch(1, in(1, 0), bytes_of("before")), Errc::kOk);
  ASSERT_EQ(client_->append_atomic(2, in(1, 1), bytes_of("three records"), 3), Errc::kOk);
  ASSERT_EQ(client_->append_in_epoch(3, in(1, 4), bytes_of("behind")), Errc::kOk);
  settle(*client_);
  for (const std::uint64_t tag : {1u, 2u, 3u}) ASSERT_EQ(heard_.status(tag), Status::kOk);
  EXPECT_EQ(heard_.index(2), heard_.index(1) + 1);
  EXPECT_EQ(heard_.index(3), heard_.index(2) + 3);
  EXPECT_EQ(nodes_->read_all(0).at(heard_.index(2)), "three records");
  // Again, and one that has a part in common with it.
  ASSERT_EQ(client_->append_atomic(4, in(1, 1), bytes_of("three records"), 3), Errc::kOk);
  ASSERT_EQ(client_->append_atomic(5, in(1, 4), bytes_of("x"), 2), Errc::kOk);
  settle(*client_);
  EXPECT_EQ(heard_.status(4), Status::kOk);
  EXPECT_EQ(heard_.index(4), heard_.index(2));
  EXPECT_EQ(heard_.code(5), Errc::kPartlyKnown);
}

TEST_F(LocalWriterTest, EntriesOfAnEpochShareABatchAndOthersDoNotJoinIt) {
  start({.batches = 1});
  begin(1);
  const Condition mine{.kind = Kind::kLastIsMine};
  const auto append = [&](std::uint64_t tag, const LocalEpochAppend& where) {
    return client_->append_in_epoch(tag, where, bytes_of("x"));
  };
  EXPECT_EQ(append(0, in(1, 0, {.kind = Kind::kLastIs, .index = Index(1)})), Errc::kOk);
  EXPECT_EQ(append(1, in(1, 1, mine)), Errc::kOk);
  EXPECT_EQ(append(2, in(1, 2, mine)), Errc::kOk);
  // Each of these would need a batch of its own, and there is one.
  EXPECT_EQ(append(3, in(1, 3)), Errc::kOverloaded) << "without a condition";
  settle(*client_);
  EXPECT_EQ(append(10, in(1, 0)), Errc::kOk);
  EXPECT_EQ(client_->append(11, {.producer = kWriter, .sequence = Sequence(1)}, bytes_of("x")),
            Errc::kOverloaded)
      << "without an epoch";
  settle(*client_);
  EXPECT_EQ(client_->append(20, {.producer = kWriter, .sequence = Sequence(1)}, bytes_of("x")),
            Errc::kOk);
  EXPECT_EQ(append(21, in(1, 2)), Errc::kOverloaded) << "with an epoch";
  settle(*client_);
  EXPECT_EQ(client_->log_end(30, {}), Errc::kOk);
  EXPECT_EQ(client_->log_end(31, {}), Errc::kOverloaded);
  settle(*client_);
  // One refused condition was that of all three.
  for (const std::uint64_t tag : {0u, 1u, 2u}) EXPECT_EQ(heard_.code(tag), Errc::kConflict);
  for (const std::uint64_t tag : {10u, 20u}) EXPECT_EQ(heard_.status(tag), Status::kOk);
  EXPECT_EQ(heard_.log_ends.at(30).code, Errc::kOk);
}

TEST_F(LocalWriterTest, WhatMakesNoSenseIsNotTaken) {
  start({.batch_bytes = 4096});
  const auto code = [&](const LocalEpochAppend& where) {
    return client_->append_in_epoch(1, where, bytes_of("x"));
  };
  const std::uint64_t end = std::numeric_limits<std::uint64_t>::max();
  EXPECT_EQ(code({.producer = kWriter}), Errc::kInvalidRequest);
  EXPECT_EQ(code({.epoch = ProducerEpoch(1)}), Errc::kInvalidRequest);
  EXPECT_EQ(code({.producer = ProducerId(kProducerIdMax + 1), .epoch = ProducerEpoch(1)}),
            Errc::kInvalidRequest);
  EXPECT_EQ(code(in(1, end)), Errc::kInvalidRequest);
  EXPECT_EQ(code({.group = GroupId(1), .producer = kWriter, .epoch = ProducerEpoch(1)}),
            Errc::kUnknownGroup);

  const auto atomic = [&](std::uint64_t sequence, std::string_view payload, std::uint32_t records,
                          Codec codec = Codec::kNone) {
    return client_->append_atomic(1, in(1, sequence), bytes_of(payload), records, codec);
  };
  EXPECT_EQ(atomic(0, "x", 0), Errc::kInvalidRequest);
  EXPECT_EQ(atomic(0, "x", (1u << 20) + 1), Errc::kInvalidRequest);
  EXPECT_EQ(atomic(0, "", 1), Errc::kInvalidRequest);
  EXPECT_EQ(atomic(end - 2, "x", 3), Errc::kInvalidRequest);
  EXPECT_EQ(atomic(0, "x", 1, static_cast<Codec>(3)), Errc::kInvalidRequest);
  EXPECT_EQ(atomic(0, std::string(4096, 'x'), 1), Errc::kTooLarge);

  EXPECT_EQ(client_->begin_epoch(1, {.producer = kWriter}), Errc::kInvalidRequest);
  EXPECT_EQ(client_->begin_epoch(
                1, {.producer = kWriter, .epoch = ProducerEpoch(1), .first = Sequence(end)}),
            Errc::kInvalidRequest);
  EXPECT_EQ(client_->log_end(1, {.group = GroupId(1)}), Errc::kUnknownGroup);
  EXPECT_EQ(client_->pending(), 0u);
}

TEST_F(LocalWriterTest, S107_TheEndOfALogIsToldOnceThoughItsEventThrows) {
  start();
  struct Thrower : Heard {
    void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override {
      Heard::on_log_end(tag, outcome);
      throw std::runtime_error("of an event");
    }
  } thrower;
  client_ = std::move(*engine().local_client({}, thrower));
  for (const std::uint64_t tag : {1u, 2u}) ASSERT_EQ(client_->log_end(tag, {}), Errc::kOk);
  int thrown = 0;
  while (client_->pending() > 0) {
    try {
      settle(*client_);
    } catch (const std::runtime_error&) {
      ++thrown;
    }
  }
  EXPECT_EQ(thrown, 2);
  client_->close();
  EXPECT_EQ(thrower.log_ends.size(), 2u);
}

TEST_F(LocalWriterTest, CloseAndAStoppedNodeAnswerQuestionsOnce) {
  start();
  for (std::uint64_t tag = 0; tag < 10; ++tag) ASSERT_EQ(client_->log_end(tag, {}), Errc::kOk);
  client_->close();
  EXPECT_EQ(client_->pending(), 0u);
  EXPECT_EQ(heard_.log_ends.size(), 10u);
  for (const auto& [tag, end] : heard_.log_ends) {
    EXPECT_TRUE(end.code == Errc::kOk || end.code == Errc::kShuttingDown) << code_name(end.code);
  }
  EXPECT_EQ(client_->log_end(10, {}), Errc::kShuttingDown);

  Heard others;
  auto second = engine().local_client({}, others);
  ASSERT_TRUE(second) << second.error();
  engine().request_stop();
  std::uint64_t taken = 0;
  while ((*second)->log_end(taken, {}) != Errc::kShuttingDown) {
    ++taken;
    settle(**second);
  }
  EXPECT_EQ(engine().wait(), "");
  settle(**second);
  EXPECT_EQ(others.log_ends.size(), taken);
}

TEST(LocalWriterClusterTest, ANodeThatDoesNotLeadSaysSo) {
  Nodes nodes({.nodes = 3, .election_timeout_ms = Nodes::kSteadyMs});
  const std::size_t leader = leader_of(nodes);
  Heard heard;
  auto client = nodes.node((leader + 1) % 3)->local_client({}, heard);
  ASSERT_TRUE(client) << client.error();
  std::uint64_t tag = 0;
  do {
    ASSERT_EQ((*client)->log_end(++tag, {}), Errc::kOk);
    settle(**client);
    ASSERT_EQ(heard.log_ends.at(tag).code, Errc::kNotLeader);
  } while (heard.log_ends.at(tag).leader == kNoNode);
  EXPECT_EQ(heard.log_ends.at(tag).leader, NodeId(static_cast<std::uint32_t>(leader + 1)));
}

TEST(LocalWriterClusterTest, ALeaderWithoutFollowersNeverTellsAnEnd) {
  Nodes nodes({.nodes = 3});
  const std::size_t leader = leader_of(nodes);
  Heard heard;
  auto client = nodes.node(leader)->local_client({}, heard);
  ASSERT_TRUE(client) << client.error();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (i != leader) nodes.stop(i);
  }
  ASSERT_EQ((*client)->log_end(1, {}), Errc::kOk);
  settle(**client);  // until it steps down
  EXPECT_EQ(heard.log_ends.at(1).code, Errc::kNotLeader);
}

TEST(LocalWriterClusterTest, AFollowerSaysHowFarToReadToSeeAllThatWasAcknowledged) {
  Nodes nodes({.nodes = 3, .election_timeout_ms = Nodes::kSteadyMs});
  const std::size_t leader = leader_of(nodes);
  const std::size_t follower = (leader + 1) % 3;
  Heard at_leader, at_follower;
  auto writer = nodes.node(leader)->local_client({}, at_leader);
  auto reader = nodes.node(follower)->local_client({}, at_follower);
  ASSERT_TRUE(writer && reader);
  for (std::uint64_t tag = 1; tag <= 200; ++tag) {
    ASSERT_EQ((*writer)->append(tag, {}, bytes_of("x")), Errc::kOk);
    settle(**writer);
    ASSERT_EQ(at_leader.status(tag), Status::kOk);
    ASSERT_EQ((*reader)->log_end(tag, {.at_any_node = true}), Errc::kOk);
    settle(**reader);
    const client::LogEndOutcome& end = at_follower.log_ends.at(tag);
    ASSERT_EQ(end.code, Errc::kOk) << code_name(end.code);
    ASSERT_GE(end.commit_index, Index(at_leader.index(tag)));
  }
  // Nobody is left to confirm it.
  writer->reset();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (i != follower) nodes.stop(i);
  }
  ASSERT_EQ((*reader)->log_end(0, {.at_any_node = true}), Errc::kOk);
  (*reader)->flush();
  (*reader)->wait(/*timeout_ms=*/300);
  EXPECT_EQ((*reader)->poll(), 0u);
  (*reader)->close();
  EXPECT_EQ(at_follower.log_ends.at(0).code, Errc::kShuttingDown);
}

}  // namespace
}  // namespace sluice
