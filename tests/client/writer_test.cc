// Writers that fence each other, land together and land behind what they name.
#include "tests/client/fixture.h"
#include "wire/checksum.h"

namespace sluice::client {
namespace {

constexpr ProducerId kWriter(7);
constexpr ProducerEpoch kEpoch(3);
using Kind = Condition::Kind;

class ClientWriter : public ClientTest {
 protected:
  /// Makes node a known as the leader of group 0.
  void settle() {
    append(99, "x");
    flush();
    a.ok(a.take(), 1);
    io.run_ms(1);
  }
  void write(std::uint64_t tag, std::uint64_t sequence, Kind kind = Kind::kNone,
             std::uint64_t index = 0) {
    append(tag, "w" + std::to_string(sequence),
           {.producer = kWriter,
            .sequence = Sequence(sequence),
            .epoch = kEpoch,
            .condition = {kind, Index(index), Term(index == 0 ? 0 : 1)}});
  }
};

TEST_F(ClientWriter, AnEpochIsBegunByAnEntryOfItsOwn) {
  start();
  settle();
  client->begin_epoch(1,
                      {.producer = kWriter, .epoch = kEpoch, .first = Sequence(5), .fence = true});
  flush();
  const Received begin = a.take();
  EXPECT_EQ(begin.kind, BatchKind::kEpoch);
  EXPECT_EQ(begin.epoch, kEpoch);
  EXPECT_EQ(begin.first_sequence, Sequence(5));
  EXPECT_TRUE(begin.fence);
  a.ok(begin, 7);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 7");
}

TEST_F(ClientWriter, S113_AnEpochIsNotSentAgainWhenANodeMayHaveTakenIt) {
  start();
  settle();
  client->begin_epoch(1, {.producer = kWriter, .epoch = kEpoch});
  flush();
  ASSERT_EQ(a.appends.size(), 1u);
  a.hang_up();
  io.run_ms(3000);
  EXPECT_EQ(events.outcome(1), "unknown connection_lost");
  EXPECT_EQ(a.appends.size() + b.appends.size() + c.appends.size(), 1u);
}

TEST_F(ClientWriter, AnEpochGoesToTheLeaderThatIsNamedAndHearsWhichOneIsNewest) {
  start();
  settle();
  client->begin_epoch(1, {.producer = kWriter, .epoch = kEpoch});
  flush();
  a.refuse(a.take(), Errc::kNotLeader, 2);
  io.run_ms(100);
  b.refuse(b.take(), Errc::kFenced, 0, 9);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "refused fenced");
  EXPECT_EQ(events.appends[1].expected, Sequence(9));
}

TEST_F(ClientWriter, SequencesOfAnEpochBeginAtZeroAndStreamAtOnce) {
  start();
  settle();
  write(1, 0);
  flush();
  write(2, 1);
  flush();
  ASSERT_EQ(a.appends.size(), 2u) << "nobody takes the second for the first";
  EXPECT_EQ(a.appends[0].first_sequence, Sequence(0));
  EXPECT_EQ(a.appends[0].epoch, kEpoch);
}

TEST_F(ClientWriter, WhatWasSentBeforeAFenceIsUnknown) {
  start();
  settle();
  write(1, 0);
  flush();
  (void)a.take();
  a.hang_up();
  io.run_ms(1000);
  for (FakeNode* node : {&a, &b, &c}) {
    while (!node->appends.empty()) node->refuse(node->take(), Errc::kFenced, 0, 4);
  }
  io.run_ms(10);
  EXPECT_EQ(events.outcome(1), "unknown fenced");
}

TEST_F(ClientWriter, EntriesThatFollowEachOtherShareABatchAndItsCondition) {
  start();
  settle();
  write(1, 0, Kind::kLastIs, 40);
  write(2, 1, Kind::kLastIsMine);
  write(3, 2, Kind::kLastIsMine);
  write(4, 3);  // wherever the log ends
  write(5, 4, Kind::kLastIs, 50);
  flush();
  ASSERT_EQ(a.appends.size(), 3u);
  const Received conditional = a.take();
  EXPECT_EQ(conditional.count(), 3u);
  ASSERT_TRUE(conditional.condition);
  EXPECT_EQ(conditional.condition->condition(), wire::Condition::LastIs);
  EXPECT_EQ(conditional.condition->index(), 40u);
  EXPECT_EQ(conditional.condition->term(), 1u);
  EXPECT_FALSE(a.take().condition);
  EXPECT_EQ(a.take().condition->index(), 50u);
}

TEST_F(ClientWriter, S93_ANodeThatTakesLessGetsTheRestBehindTheFirstPart) {
  a.batch_bytes_max = 2048;
  start();
  const std::string large(900, 'x');
  for (std::uint64_t i = 0; i < 4; ++i) {
    append(i, large,
           {.producer = kWriter,
            .sequence = Sequence(i),
            .epoch = kEpoch,
            .condition = {i == 0 ? Kind::kLastIs : Kind::kLastIsMine, Index{}, Term{}}});
  }
  flush(10);
  ASSERT_EQ(a.appends.size(), 2u);
  EXPECT_EQ(a.appends[0].condition->condition(), wire::Condition::LastIs);
  EXPECT_EQ(a.appends[1].condition->condition(), wire::Condition::LastIsMine);
}

// The entry before them waits for its commit, which closes no gap.
TEST_F(ClientWriter, S93_WhatFollowsARefusedEntryEndsWithIt) {
  start();
  settle();
  write(1, 0);
  flush();
  write(2, 1, Kind::kLastIs, 40);
  flush();
  write(3, 2, Kind::kLastIsMine);
  flush();
  write(4, 3);
  flush();
  ASSERT_GE(a.appends.size(), 3u);
  (void)a.take();
  a.refuse(a.take(), Errc::kConflict);
  while (!a.appends.empty()) a.refuse(a.take(), Errc::kSequenceGap, 0, 1);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(2), "refused conflict");
  EXPECT_EQ(events.outcome(3), "refused sequence_gap");
  EXPECT_EQ(events.outcome(4), "refused sequence_gap");
  EXPECT_EQ(events.outcome(1), "none");
}

TEST_F(ClientWriter, AConflictNamesWhereTheDataEnds) {
  start();
  settle();
  write(1, 0, Kind::kLastIs, 40);
  flush();
  const Received batch = a.take();
  a.refuse(batch, Errc::kConflict);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "refused conflict");
}

TEST_F(ClientWriter, AnAtomicBatchIsOneEntryWithManySequences) {
  start();
  settle();
  const auto payload = std::as_bytes(std::span("records", 7));
  const AppendOptions options{.producer = kWriter, .epoch = kEpoch};
  client->append_atomic(1, options, payload, 1000);
  write(2, 1000);
  flush();
  ASSERT_EQ(a.appends.size(), 2u);
  const Received batch = a.take();
  EXPECT_EQ(batch.records, 1000u);
  EXPECT_EQ(batch.entries, Strings{"records"});
  EXPECT_EQ(a.appends[0].first_sequence, Sequence(1000));
  a.ok(batch, 50);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 50");
  // Without an epoch there are none, nor conditions.
  client->append_atomic(3, {.producer = kWriter, .sequence = Sequence(1)}, payload, 2);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(3), "refused invalid_request");
}

TEST_F(ClientWriter, AnAtomicBatchWithoutRecordsIsRefusedAtOnce) {
  start();
  settle();
  const AppendOptions options{.producer = kWriter, .epoch = kEpoch};
  client->append_atomic(1, options, std::as_bytes(std::span("records", 7)), 0);
  flush();
  EXPECT_EQ(events.outcome(1), "refused invalid_request");
  EXPECT_TRUE(a.appends.empty()) << "nor is it taken for an append of one entry";
}

TEST_F(ClientWriter, TheRetryOfAnAtomicBatchIsAnsweredWhole) {
  start();
  settle();
  const AppendOptions options{.producer = kWriter, .epoch = kEpoch};
  client->append_atomic(1, options, std::as_bytes(std::span("records", 7)), 1000);
  flush();
  ASSERT_EQ(a.take().records, 1000u);
  a.hang_up();
  b.on_append = [this](const Received& batch) { b.refuse(batch, Errc::kNotLeader, 1); };
  c.on_append = [this](const Received& batch) { c.refuse(batch, Errc::kNotLeader, 1); };
  io.run_ms(1000);
  const Received again = a.take();
  EXPECT_EQ(again.records, 1000u);
  EXPECT_EQ(again.first_sequence, Sequence(0));
  a.ok(again, 50);  // it was in the log
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 50");
  EXPECT_EQ(client->pending(), 0u);
}

TEST_F(ClientWriter, S42_AnAtomicBatchMayBeAnsweredWholeByTheNodeThatHadItFirst) {
  start();
  settle();
  const AppendOptions options{.producer = kWriter, .epoch = kEpoch};
  client->append_atomic(1, options, std::as_bytes(std::span("records", 7)), 1000);
  flush();
  const Received first = a.take();
  // Node a stands still, and the others have no leader that could say more.
  for (FakeNode* node : {&b, &c}) node->on_append = [](const Received&) {};
  io.run_ms(1200);
  ASSERT_EQ(events.outcome(1), "none");
  const std::size_t hellos = a.hellos;
  a.ok(first, 50);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 50");
  io.run_ms(1000);
  EXPECT_EQ(a.hellos, hellos) << "the answer makes sense: the connection stays";
}

TEST_F(ClientWriter, AnAtomicBatchIsReadWholeOnceItIsCommitted) {
  std::vector<std::byte> batch(256);
  BatchBuilder builder(batch,
                       {.cluster = cluster_id_of("test"), .producer = kWriter, .epoch = kEpoch});
  ASSERT_TRUE(builder.set_atomic(std::as_bytes(std::span("records", 7)), 10, Codec::kZstd));
  batch.resize(builder.finish().size_bytes());
  seal_batch(batch, {.term = Term(1), .first_index = Index(5)});
  std::uint64_t commit = 14;
  for (FakeNode* node : {&a, &b, &c}) {
    node->on_read = [&, node](int socket, const wire::ClientRead& asked) {
      node->reply_read(socket, asked.request_id(), Errc::kOk, commit, 1, {batch});
    };
  }
  std::vector<Entry> seen;
  events.on_entries = [&](const ReadOutcome& outcome) { seen = outcome.entries; };
  start();
  client->read(1, {.from = Index(8)});
  flush(10);
  ASSERT_EQ(seen.size(), 1u);
  EXPECT_EQ(seen[0].index, Index(5)) << "from its beginning";
  EXPECT_EQ(seen[0].records, 10u);
  EXPECT_EQ(seen[0].codec, Codec::kZstd);
  EXPECT_EQ(seen[0].next(), Index(15));
  commit = 13;
  client->read(2, {.from = Index(8), .node = NodeId(1)});
  flush(10);
  EXPECT_TRUE(seen.empty());
}

TEST_F(ClientWriter, TheEndOfALogComesFromItsLeader) {
  start();
  settle();
  const auto answer = [](FakeNode& node, int socket, std::uint64_t id, Errc code,
                         std::uint32_t leader) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientEndReply(envelope, id, static_cast<std::uint16_t>(code),
                                               leader, 40, 38, 2, true, 3, true, 12, 38));
    node.send_frame(socket, FrameKind::kClientEndReply, envelope);
  };
  a.on_end = [&](int socket, const wire::ClientEnd& asked) {
    EXPECT_EQ(asked.producer(), kWriter.value());
    answer(a, socket, asked.request_id(), Errc::kNotLeader, 2);
  };
  b.on_end = [&](int socket, const wire::ClientEnd& asked) {
    answer(b, socket, asked.request_id(), Errc::kOk, 2);
  };
  client->log_end(1, {.producer = kWriter, .with_epochs = true});
  flush(100);
  ASSERT_TRUE(events.log_ends.contains(1));
  const LogEndOutcome& end = events.log_ends.at(1);
  EXPECT_EQ(end.code, Errc::kOk);
  EXPECT_EQ(end.commit_index, Index(40));
  EXPECT_EQ(end.data_index, Index(38));
  ASSERT_TRUE(end.producer);
  EXPECT_EQ(end.producer->epoch, ProducerEpoch(3));
  EXPECT_EQ(end.producer->next, Sequence(12));
}

}  // namespace
}  // namespace sluice::client
