// engine/serving/read: reads from disk share a few windows, and reads that are ahead of the log
// wait.
#include "engine/serving/read.h"

#include <gtest/gtest.h>

#include <cstring>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/codec/compressor.h"
#include "engine/io/blocking.h"
#include "engine/serving/client_requests.h"
#include "tests/serving/fixture.h"
#include "tests/serving/lone_cluster.h"

namespace sluice::serving::read_test {
namespace {

constexpr std::uint32_t kBatchBytesMax = 32u << 10;
constexpr std::size_t kWindows = 4;

class ReadTest : public ServingTest {
 protected:
  struct Reply {
    Errc code = Errc::kOk;
    Index commit_index;
    std::size_t batch_bytes = 0;
    std::uint64_t request_id = 0;
    Index older_below{};
  };

  void SetUp() override {
    node_.lead();
    ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
    node_.commit_all();
  }
  /// From here on what was appended before is on the disk only.
  void restart() {
    node_.start();
    node_.lead();
  }
  void open(std::size_t clients) {
    reads_.emplace(node_.io(), kBatchBytesMax, node_.groups(), waiting_, node_.commit(), events());
    while (clients_.size() < clients) add_client();
  }
  void TearDown() override {
    if (reads_) finish_reads();
    clients_.clear();
    reads_.reset();
    ServingTest::TearDown();
  }

  Taken ask(std::size_t client, Index from, std::uint32_t wait_ms = 0) {
    return ask(*reads_, client, from, wait_ms);
  }
  template <class Requests>
  Taken ask(Requests& requests, std::size_t client, Index from, std::uint32_t wait_ms = 0) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientRead(envelope, 1, 0, from.value(), 0, 0, wait_ms));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    return requests.on_frame(clients_[client].session,
                             {FrameKind::kClientRead, bytes, /*batches=*/{}, bytes.size()});
  }
  /// A linearizable read of the group that was added last.
  void ask_surely(std::size_t client, Index from, std::uint32_t wait_ms = 0,
                  std::uint32_t timeout_ms = 60'000) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientRead(envelope, 1, node_.group().id.value(), from.value(), 0,
                                           0, wait_ms, wire::ReadLevel::Linearizable, timeout_ms));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    EXPECT_EQ(reads_->on_frame(clients_[client].session,
                               {FrameKind::kClientRead, bytes, /*batches=*/{}, bytes.size()}),
              Taken::kYes);
  }
  /// What the shard does for a group that changed.
  void visit() {
    waiting().ask_read_index(node_.group().raft);
    reads_->on_read_index(node_.group());
  }
  void sleep_ms(std::uint64_t ms) {
    (void)io::run_blocking(node_.io(), [&](io::Completion& completion) {
      node_.io().timer(completion, node_.io().now_ns() + ms * 1'000'000);
    });
  }
  /// Takes what gathered for the client, as the kernel would. Nothing: there is no reply.
  std::optional<Reply> sent(std::size_t client) {
    const std::vector<std::uint64_t> words = take_sent(clients_[client]);
    if (words.empty()) return std::nullopt;
    const auto bytes = std::as_bytes(std::span(words));
    const auto frame = parse_frame(bytes, bytes.size());
    EXPECT_TRUE(frame);
    const auto reply = envelope_as<wire::ClientReadReply>(*frame);
    EXPECT_TRUE(reply);
    EXPECT_EQ((*reply)->batch_bytes(), frame->batches.size());
    return Reply{static_cast<Errc>((*reply)->code()), Index((*reply)->commit_index()),
                 frame->batches.size(), (*reply)->request_id(), Index((*reply)->older_below())};
  }
  void finish_reads() {
    while (!reads_->gone()) node_.io().run_once();
  }

  /// Commits a compressed batch with one entry, and returns its size.
  std::size_t commit_compressed(std::size_t entry_bytes) {
    std::vector<std::byte> bytes(BatchBuilder::size_for(entry_bytes));
    BatchBuilder builder(bytes, {.cluster = group::LoneNode::kCluster});
    EXPECT_TRUE(builder.append(std::vector<std::byte>(entry_bytes)));
    builder.finish();
    bytes.resize(codec::Compressor().compress(Codec::kLz4, bytes).size_bytes());
    EXPECT_EQ(node_.groups().propose(node_.group(), bytes).answer,
              group::Proposed::Answer::kPlaced);
    node_.commit_all();
    return bytes.size();
  }

  Waiting& waiting() { return waiting_.of(node_.group()); }

  std::optional<ReadRequests> reads_;
};

TEST_F(ReadTest, OnlyAClientThatSaidSoGetsCompressedBatchesAndTheLimitCountsPlainBytes) {
  constexpr std::size_t kEntryBytes = kBatchBytesMax * 2 / 5;
  std::size_t small_bytes = 0;
  for (int i = 0; i < 3; ++i) small_bytes = commit_compressed(kEntryBytes);
  open(3);
  clients_[0].session.decompresses = true;
  clients_[2].session.version = 1;
  for (std::size_t i = 0; i < 3; ++i) {
    ASSERT_EQ(ask(i, Index(3)), Taken::kYes);
    EXPECT_EQ(sent(i)->batch_bytes,
              2 * (i == 0 ? small_bytes : BatchBuilder::size_for(kEntryBytes)));
  }
}

TEST_F(ReadTest, ABackupThatCannotDecompressGetsTheBatchesBeforeAndThenAnError) {
  commit_compressed(1000);
  open(1);
  const auto back_up = [&](std::uint64_t from) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientRead(envelope, 1, 0, from, 0, 0, 0,
                                           wire::ReadLevel::Committed, 0,
                                           /*with_start=*/true));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    EXPECT_EQ(
        reads_->on_frame(clients_[0].session, {FrameKind::kClientRead, bytes, {}, bytes.size()}),
        Taken::kYes);
    return sent(0).value();
  };
  EXPECT_EQ(back_up(2).batch_bytes, BatchBuilder::size_for(100));
  EXPECT_EQ(back_up(3).code, Errc::kBadVersion);
}

TEST_F(ReadTest, OnlyABackupThatWouldLoseSomethingIsRefused) {
  open(1);
  clients_[0].session.features = kFloor & ~kWriters;
  const auto read = [&](std::uint32_t count_max, std::uint32_t bytes_max, std::uint64_t since_ns) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientRead(envelope, 1, 0, 2, count_max, bytes_max, 0,
                                           wire::ReadLevel::Committed, 0, /*with_start=*/true,
                                           since_ns));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    EXPECT_EQ(
        reads_->on_frame(clients_[0].session, {FrameKind::kClientRead, bytes, {}, bytes.size()}),
        Taken::kYes);
    return sent(0).value().code;
  };
  EXPECT_EQ(read(1, 16u << 10, 0), Errc::kInvalidRequest) << "a backup at its lowest rate";
  EXPECT_EQ(read(1, 1, 0), Errc::kOk) << "a consumer";
  EXPECT_EQ(read(0, 0, 5), Errc::kOk) << "a search by time";

  clients_[0].session.features = kFloor;
  EXPECT_EQ(read(0, 0, 0), Errc::kOk);
  node_.group().config.owner.kind = GroupOwner::Kind::kWriter;
  EXPECT_EQ(read(0, 0, 0), Errc::kInvalidRequest) << "the start has a record";
  EXPECT_EQ(read(1, 1, 0), Errc::kOk) << "a consumer";
  node_.group().config = {};
  node_.activate(kFeatures);
  ASSERT_EQ(node_.groups().propose_retention(node_.group(), {.bytes = 1u << 30}).answer,
            group::Proposed::Answer::kPlaced);
  node_.commit_all();
  EXPECT_EQ(read(0, 0, 0), Errc::kInvalidRequest) << "the batches have a record";
  clients_[0].session.features = kFeatures;
  EXPECT_EQ(read(0, 0, 0), Errc::kOk);
}

TEST_F(ReadTest, AWindowIsKeptForItsReaderUntilTheReplyLeft) {
  restart();
  open(kWindows + 1);
  for (std::size_t i = 0; i < kWindows; ++i) EXPECT_EQ(ask(i, Index(2)), Taken::kLater);
  EXPECT_FALSE(reads_->take_windows_short());
  finish_reads();
  EXPECT_EQ(ask(kWindows, Index(2)), Taken::kLater) << "nobody was served yet";
  EXPECT_TRUE(reads_->take_windows_short());

  ASSERT_EQ(ask(0, Index(2)), Taken::kYes);
  EXPECT_EQ(ask(kWindows, Index(2)), Taken::kLater) << "the bytes are still being sent";
  ASSERT_TRUE(sent(0));
  EXPECT_EQ(ask(kWindows, Index(2)), Taken::kYes) << "the window holds the batch already";
  const auto reply = sent(kWindows);
  ASSERT_TRUE(reply);
  EXPECT_GT(reply->batch_bytes, 0u);
}

TEST_F(ReadTest, S43_AClientThatReadsNothingLeavesAWindowToOthers) {
  restart();
  open(2);
  // Its answers are never sent. Each read that is answered keeps a window.
  for (int asked = 0; asked < 20; ++asked) {
    (void)ask(0, Index(2));
    finish_reads();
  }
  EXPECT_FALSE(reads_->take_windows_short()) << "nobody else is in need";
  EXPECT_EQ(ask(1, Index(2)), Taken::kLater);
  EXPECT_NE(clients_[1].session.window.get(), nullptr);
  finish_reads();
  EXPECT_EQ(ask(1, Index(2)), Taken::kYes);
}

TEST_F(ReadTest, S55_ATrimOfAClientThatNamesNoClusterHasNoEffect) {
  TrimRequests trims(node_.io(), node_.groups(), waiting_, subscriptions_, events());
  Client& client = add_client();
  const Index before = node_.group().index.last_index();
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreateClientTrim(envelope, 1, 0, 2));
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  const FrameView frame{FrameKind::kClientTrim, bytes, /*batches=*/{}, bytes.size()};
  EXPECT_EQ(trims.on_frame(client.session, frame), Taken::kYes);
  EXPECT_EQ(node_.group().index.last_index(), before);
  client.session.names_cluster = true;
  EXPECT_EQ(trims.on_frame(client.session, frame), Taken::kYes);
  EXPECT_GT(node_.group().index.last_index(), before);
}

TEST_F(ReadTest, AClientWithoutAVersionGetsAtomicBatchesOnceItHasUsedVersion2) {
  std::vector<std::uint64_t> words(BatchBuilder::size_for(1) / 8);
  const auto atomic = std::as_writable_bytes(std::span(words));
  BatchBuilder builder(atomic, {.cluster = group::LoneNode::kCluster});
  ASSERT_TRUE(builder.set_atomic(std::vector<std::byte>(1), 3));
  (void)builder.finish();
  ASSERT_EQ(node_.groups().propose(node_.group(), atomic).place.first_index, Index(3));
  node_.commit_all();
  ClientRequests::Options options;
  options.batch_bytes_max = kBatchBytesMax;
  options.send_queue_bytes_max = 1u << 20;
  const LoneCluster cluster;
  ClientRequests requests(node_.io(), options, node_.groups(), node_.commit(), cluster, events());
  ClientSession& client = add_client().session;
  client.version = 1;
  const auto read_from = [&](Index from) {
    EXPECT_EQ(ask(requests, 0, from), Taken::kYes);
    return sent(0).value();
  };
  EXPECT_EQ(read_from(Index(2)).batch_bytes, BatchBuilder::size_for(100));
  EXPECT_EQ(read_from(Index(3)).code, Errc::kInvalidRequest);
  EXPECT_EQ(read_from(Index(5)).code, Errc::kInvalidRequest);
  EXPECT_TRUE(client.may_write());

  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreateClientEnd(envelope, 1));
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  EXPECT_EQ(requests.on_frame(client, {FrameKind::kClientEnd, bytes, {}, 0}), Taken::kYes);
  (void)take_sent(clients_[0]);
  EXPECT_EQ(read_from(Index(3)).batch_bytes, atomic.size());
  EXPECT_FALSE(client.may_write()) << "it named no cluster";
}

TEST_F(ReadTest, AConnectionThatClosesGivesItsWindowUp) {
  restart();
  open(kWindows + 1);
  for (std::size_t i = 0; i < kWindows; ++i) EXPECT_EQ(ask(i, Index(2)), Taken::kLater);
  finish_reads();
  clients_[0].session.window.release();
  EXPECT_EQ(ask(kWindows, Index(2)), Taken::kYes);
}

TEST_F(ReadTest, AClientThatDoesNotTakeItsAnswersKeepsNoWindow) {
  restart();
  Client& client = add_client();
  ClientRequests::Options options;
  options.batch_bytes_max = kBatchBytesMax;
  options.send_queue_bytes_max = 2;
  const LoneCluster cluster;
  ClientRequests requests(node_.io(), options, node_.groups(), node_.commit(), cluster, events());
  EXPECT_EQ(ask(requests, 0, Index(2)), Taken::kLater);
  EXPECT_NE(client.session.window.get(), nullptr);
  while (!requests.gone()) node_.io().run_once();
  client.session.append_results.emplace_back();
  EXPECT_EQ(ask(requests, 0, Index(2)), Taken::kLater);
  EXPECT_EQ(client.session.window.get(), nullptr);
}

TEST_F(ReadTest, S28_ASegmentThatSomebodyDeletedIsDamage) {
  restart();
  open(1);
  const Epoch epoch = node_.group().index.find(Index(2))->location.epoch;
  ASSERT_TRUE(
      std::filesystem::remove(node_.directory() + "/" + segments::SegmentLog::segment_name(epoch)));
  EXPECT_EQ(ask(0, Index(2)), Taken::kLater);
  finish_reads();
  EXPECT_EQ(ask(0, Index(2)), Taken::kYes);
  EXPECT_EQ(sent(0).value().code, Errc::kDamaged);
  EXPECT_TRUE(node_.commit().obstacles().is_damaged(*node_.group().index.find(Index(2))));
}

TEST_F(ReadTest, AReadInsideAFoldedRunWaitsForTheUnfolding) {
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  node_.commit_all();
  node_.fold(Index(2), Index(3));
  open(1);
  EXPECT_EQ(ask(0, Index(3)), Taken::kLater);
  EXPECT_FALSE(sent(0));
  ASSERT_TRUE(node_.unfold_if_wanted());
  EXPECT_EQ(ask(0, Index(3)), Taken::kYes);
  EXPECT_EQ(sent(0).value().batch_bytes, node_.batch_bytes().size());
}

TEST_F(ReadTest, AReadInsideALostRunIsAnswered) {
  node_.fold(Index(2), Index(2));
  node_.commit().obstacles().give_up(*node_.group().index.find(Index(2)));
  open(1);
  EXPECT_EQ(ask(0, Index(2)), Taken::kYes);
  EXPECT_EQ(sent(0).value().code, Errc::kDamaged);
}

TEST_F(ReadTest, AReadEndsBeforeAFoldedRunAndHasItUnfolded) {
  node_.fold(Index(2), Index(2));
  open(1);
  EXPECT_EQ(ask(0, Index(1)), Taken::kYes);
  EXPECT_EQ(sent(0).value().batch_bytes, node_.group().index.batch(0).location.size_bytes);
  EXPECT_TRUE(node_.unfold_if_wanted());
}

TEST_F(ReadTest, AReadWaitsForItsEntryToCommit) {
  open(1);
  const Index next = node_.group().raft.commit_index().next();
  EXPECT_EQ(ask(0, next, /*wait_ms=*/60'000), Taken::kYes);
  reads_->tick();
  EXPECT_FALSE(sent(0));
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  reads_->on_committed(node_.group());
  EXPECT_FALSE(sent(0)) << "in the log, and not committed";
  node_.commit_all();
  reads_->on_committed(node_.group());
  const auto reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->commit_index, next);
  EXPECT_EQ(reply->batch_bytes, node_.batch_bytes().size());
  EXPECT_EQ(waiting().parked.size(), 0u);
}

TEST_F(ReadTest, ReadersAtOnePlaceGetTheOlderEntriesOfTheirOwnTimes) {
  constexpr std::uint64_t kSinceNs[] = {~std::uint64_t{0}, 1, 0, ~std::uint64_t{0}};
  open(4);
  const Index first = node_.group().raft.commit_index().next();
  const auto ask_all = [&](std::uint32_t wait_ms) {
    for (std::size_t i = 0; i < 4; ++i) {
      clients_[i].session.decompresses = true;
      flatbuffers::FlatBufferBuilder envelope;
      wire::ClientReadBuilder read(envelope);
      read.add_request_id(i + 1);
      read.add_from_index(first.value());
      read.add_wait_ms(wait_ms);
      read.add_since_ns(kSinceNs[i]);
      envelope.Finish(read.Finish());
      const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
      ASSERT_EQ(reads_->on_frame(clients_[i].session, {FrameKind::kClientRead, bytes, {}, 0}),
                Taken::kYes);
    }
  };
  const auto answers = [&] {
    std::vector<Index> all;
    for (std::size_t i = 0; i < 4; ++i) all.push_back(sent(i).value().older_below);
    return all;
  };
  ask_all(60'000);
  // A later stamp ends the span of times of the batch before.
  node_.groups().set_stamp_offset(node_.io().wall_ns() - node_.io().boot_ns() + 10'000'000'000);
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  node_.commit_all();
  reads_->on_committed(node_.group());
  const std::vector<Index> together = answers();
  ask_all(0);
  const std::vector<Index> alone = answers();
  ASSERT_NE(alone[0], alone[1]);
  EXPECT_EQ(together, alone);
}

TEST_F(ReadTest, ReadersAtOnePlaceShareAReplyAndKeepTheirOwnIdsAndLimits) {
  // The id 0 is not in the envelope, so that reply cannot be the pattern for the next.
  constexpr std::uint64_t kIds[] = {0, 7, 0, 9};
  constexpr std::uint32_t kCountsMax[] = {0, 0, 0, 1};
  open(4);
  for (Client& client : clients_) {
    client.session.decompresses = true;
    client.session.version = 3;
  }
  const Index first = node_.group().raft.commit_index().next();
  for (std::size_t i = 0; i < 4; ++i) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(
        wire::CreateClientRead(envelope, kIds[i], 0, first.value(), kCountsMax[i], 0, 60'000));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    ASSERT_EQ(reads_->on_frame(clients_[i].session, {FrameKind::kClientRead, bytes, {}, 0}),
              Taken::kYes);
  }
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  node_.commit_all();
  reads_->on_committed(node_.group());

  const std::size_t one_batch = node_.group().index.find(first)->location.size_bytes;
  for (std::size_t i = 0; i < 4; ++i) {
    const auto reply = sent(i);
    ASSERT_TRUE(reply) << i;
    EXPECT_EQ(reply->request_id, kIds[i]);
    EXPECT_EQ(reply->batch_bytes, kCountsMax[i] == 1 ? one_batch : 2 * one_batch) << i;
  }
  EXPECT_EQ(reads_->answered_bytes(), 7 * one_batch);
}

/// Many readers wait at the end of the log, and a batch commits.
class ReadTurnsTest : public ReadTest {
 protected:
  static constexpr std::size_t kReaders = 80;
  static constexpr std::uint32_t kWaitMs = 60'000;

  void SetUp() override {
    ReadTest::SetUp();
    open(kReaders);
    first_ = node_.group().raft.commit_index().next();
    for (std::size_t i = 0; i < kReaders; ++i) ASSERT_EQ(ask(i, first_, kWaitMs), Taken::kYes);
    ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
    ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
    node_.commit_all();
    reads_->on_committed(node_.group());
  }
  /// The number of readers, from the first one on, that have a reply.
  std::size_t answered() {
    const auto waits = std::ranges::find_if(
        clients_, [](Client& client) { return !client.connection.out().has_gathered(); });
    return static_cast<std::size_t>(waits - clients_.begin());
  }

  Index first_;
};

TEST_F(ReadTurnsTest, EachRoundAnswersTheNextPart) {
  const std::size_t part = answered();
  ASSERT_GT(part, 0u);
  ASSERT_LT(part, kReaders / 2);
  for (std::size_t expected = part; expected < kReaders; expected += part) {
    EXPECT_EQ(answered(), expected);
    EXPECT_EQ(waiting().parked.size(), kReaders - expected);
    node_.io().run_once();
  }
  EXPECT_EQ(answered(), kReaders);
  EXPECT_TRUE(reads_->gone());
}

TEST_F(ReadTurnsTest, AReaderThatComesBackIsLastAndGetsAllThatIsCommittedThen) {
  ASSERT_TRUE(sent(0));
  EXPECT_EQ(ask(0, first_, kWaitMs), Taken::kYes);
  EXPECT_FALSE(sent(0));
  EXPECT_EQ(waiting().parked.back().client, clients_[0].session.ref);
  finish_reads();
  EXPECT_EQ(sent(0).value().batch_bytes, 2 * node_.batch_bytes().size());
}

TEST_F(ReadTurnsTest, AReadThatMayNotWaitOrCannotGrowTakesNoTurn) {
  ASSERT_TRUE(sent(0));
  EXPECT_EQ(ask(0, first_), Taken::kYes);
  EXPECT_EQ(sent(0).value().batch_bytes, 2 * node_.batch_bytes().size());

  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(
      wire::CreateClientRead(envelope, 1, 0, first_.value(), 0, /*bytes_max=*/1, kWaitMs));
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  EXPECT_EQ(
      reads_->on_frame(clients_[0].session, {FrameKind::kClientRead, bytes, {}, bytes.size()}),
      Taken::kYes);
  EXPECT_EQ(sent(0).value().batch_bytes, node_.batch_bytes().size());
}

TEST_F(ReadTurnsTest, TheTurnsEndWithTheConnections) {
  const std::size_t part = answered();
  for (Client& client : clients_) reads_->on_closing(client.session);
  finish_reads();
  EXPECT_EQ(answered(), part);
}

TEST_F(ReadTurnsTest, TheTurnsEndWithTheGroup) {
  reads_->on_forgotten(node_.group());
  finish_reads();
  EXPECT_EQ(sent(kReaders - 1).value().code, Errc::kUnknownGroup);
  EXPECT_EQ(waiting().reads_per_turn, 0u);
}

TEST_F(ReadTest, AReadThatWaitedLongEnoughIsAnsweredWithoutBatches) {
  open(1);
  const Index commit_index = node_.group().raft.commit_index();
  EXPECT_EQ(ask(0, commit_index.next(), /*wait_ms=*/1), Taken::kYes);
  sleep_ms(2);
  reads_->tick();
  const auto reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->commit_index, commit_index);
  EXPECT_EQ(reply->batch_bytes, 0u);
  EXPECT_EQ(waiting().parked.size(), 0u);
}

TEST_F(ReadTest, EachWaitingReadEndsAtItsOwnTime) {
  open(3);
  const Index next = node_.group().raft.commit_index().next();
  EXPECT_EQ(ask(0, next, /*wait_ms=*/60'000), Taken::kYes);
  EXPECT_EQ(ask(1, next, /*wait_ms=*/1), Taken::kYes);
  EXPECT_EQ(ask(2, next, /*wait_ms=*/100), Taken::kYes);
  sleep_ms(2);
  reads_->tick();
  EXPECT_TRUE(sent(1));
  sleep_ms(101);
  reads_->tick();
  EXPECT_TRUE(sent(2));
  EXPECT_FALSE(sent(0));
}

TEST_F(ReadTest, AConnectionThatClosesLeavesNoReadBehind) {
  open(2);
  const Index next = node_.group().raft.commit_index().next();
  for (std::size_t client = 0; client < 2; ++client) {
    EXPECT_EQ(ask(client, next, /*wait_ms=*/60'000), Taken::kYes);
    ask_surely(client, next);
  }
  reads_->on_closing(clients_[0].session);
  EXPECT_EQ(waiting().parked.size(), 1u);
  EXPECT_EQ(waiting().reads.size(), 1u);
  visit();
  EXPECT_FALSE(sent(0));
  EXPECT_TRUE(sent(1));
}

// --- linearizable reads ------------------------------------------------------------------------

TEST_F(ReadTest, ALinearizableReadIsAnsweredOnceTheLeaderIsConfirmed) {
  open(1);
  ask_surely(0, Index(2));
  EXPECT_FALSE(sent(0)) << "nobody was asked yet";
  visit();
  auto reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->commit_index, Index(2));
  EXPECT_GT(reply->batch_bytes, 0u);
  ask_surely(0, Index(3));
  visit();
  reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->batch_bytes, 0u) << "the log ends here";
}

TEST_F(ReadTest, ALinearizableReadOfWhatIsOnTheDiskSaysThatItIsThere) {
  restart();
  open(1);
  ask_surely(0, Index(2));
  visit();
  const auto reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->code, Errc::kOk);
  EXPECT_GE(reply->commit_index, Index(2));
  EXPECT_EQ(reply->batch_bytes, 0u) << "to be asked for by a plain read";
}

TEST_F(ReadTest, ALinearizableReadWaitsForItsEntryLikeOthers) {
  open(1);
  const Index next = node_.group().raft.commit_index().next();
  ask_surely(0, next, /*wait_ms=*/60'000);
  visit();
  EXPECT_FALSE(sent(0));
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  node_.commit_all();
  reads_->on_committed(node_.group());
  const auto reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->commit_index, next);
  EXPECT_GT(reply->batch_bytes, 0u);
}

/// Node 1 follows node 2 in a group of three.
class FollowerReadTest : public ReadTest {
 protected:
  void SetUp() override {
    ReadTest::SetUp();
    node_.add({NodeId(1), NodeId(2), NodeId(3)});
    open(3);
    (void)raft().step(NodeId(2), raft::AppendRequest{.term = Term(1)}, {});
    raft().outbox().clear();
  }
  raft::Raft& raft() { return node_.group().raft; }
  /// The questions to the leader that Raft wants to send.
  std::vector<std::uint64_t> questions() {
    std::vector<std::uint64_t> numbers;
    for (const auto& message : std::exchange(raft().outbox().controls, {})) {
      EXPECT_EQ(message.control.kind, raft::Control::Kind::kAskReadIndex);
      numbers.push_back(message.control.number);
    }
    return numbers;
  }
  void answer(std::uint64_t question, Index index) {
    raft().step(NodeId(2), raft::Control{.kind = raft::Control::Kind::kReadIndex,
                                         .term = Term(1),
                                         .number = question,
                                         .index = index});
  }
};

TEST_F(FollowerReadTest, OneQuestionServesAllThatWait) {
  for (std::size_t client = 0; client < 3; ++client) ask_surely(client, Index(1));
  visit();
  const auto asked = questions();
  ASSERT_EQ(asked.size(), 1u);
  ask_surely(0, Index(1));
  visit();
  EXPECT_TRUE(questions().empty()) << "while one is under way";
  // The leader's log is empty, as far as it goes; this node's, too.
  answer(asked.front(), Index(1));
  visit();
  for (std::size_t client = 0; client < 3; ++client) {
    EXPECT_FALSE(sent(client)) << "index 1 is not committed here yet";
  }
  EXPECT_EQ(waiting().reads.size(), 4u);
  EXPECT_EQ(questions().size(), 1u) << "for the one that came later";
}

TEST_F(FollowerReadTest, WithoutAMajorityNobodyHearsOk) {
  ask_surely(0, Index(1), /*wait_ms=*/0, /*timeout_ms=*/1);
  ask_surely(1, Index(1), /*wait_ms=*/1, /*timeout_ms=*/60'000);
  visit();
  sleep_ms(2);
  reads_->tick();
  auto reply = sent(0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->code, Errc::kTimeout);
  EXPECT_FALSE(sent(1)) << "it may be confirmed still";
  reads_->stop();
  reply = sent(1);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->code, Errc::kShuttingDown);
  ask_surely(2, Index(1));
  reply = sent(2);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->code, Errc::kShuttingDown);
}

TEST_F(FollowerReadTest, MoreReadsThanMayWaitAreRefused) {
  for (int i = 0; i < 4096; ++i) ask_surely(0, Index(1));
  EXPECT_FALSE(sent(0));
  ask_surely(1, Index(1));
  const auto reply = sent(1);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->code, Errc::kOverloaded);
}

}  // namespace
}  // namespace sluice::serving::read_test
