// engine/serving/append: what a leader takes from clients, and what it answers. On a node without
// peers, whose entries commit when they are written.
#include "engine/serving/append.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "engine/access/guest.h"
#include "engine/codec/compressor.h"
#include "engine/serving/client_requests.h"
#include "tests/codec/samples.h"
#include "tests/serving/fixture.h"
#include "tests/serving/lone_cluster.h"

namespace sluice::serving::append_test {
namespace {

constexpr std::uint32_t kBatchBytesMax = 32u << 10;
constexpr ProducerId kWriter(7), kOther(8);

/// One batch of a frame.
struct Item {
  BatchBuilder::Options options{};
  std::vector<std::string> entries{"entry"};
  std::uint32_t records = 0;  // an atomic batch of so many
  std::optional<wire::AppendCondition> condition{};
  Codec compression{};
};

class AppendTest : public ServingTest {
 protected:
  void SetUp() override {
    node_.lead();
    appends_.emplace(node_.io(), AppendRequests::Options{group::LoneNode::kCluster, kBatchBytesMax},
                     node_.groups(), waiting_, node_.commit().stages(), events());
    client_.session.names_cluster = true;
  }

  static Item data(ProducerId producer, std::uint64_t sequence, std::uint16_t epoch = 1) {
    return {.options = {.producer = producer,
                        .first_sequence = Sequence(sequence),
                        .epoch = ProducerEpoch(epoch)}};
  }
  static Item epoch(ProducerId producer, std::uint16_t number, bool fence = false) {
    return {.options = {.kind = BatchKind::kEpoch,
                        .producer = producer,
                        .epoch = ProducerEpoch(number),
                        .fence = fence},
            .entries = {""}};
  }
  static Item behind(Item item, wire::Condition condition, Index index = {}, Term term = {}) {
    item.condition = wire::AppendCondition(index.value(), term.value(), 0, condition, 0, 0);
    return item;
  }

  /// Builds the frame of these items; `change` may damage its batches.
  template <class F>
  Taken send(const std::vector<Item>& items, F&& change) {
    std::vector<std::uint64_t> words(2 * kBatchBytesMax / 8 * items.size());
    const auto room = std::as_writable_bytes(std::span(words));
    std::vector<wire::AppendItem> announced;
    std::vector<wire::AppendCondition> conditions;
    std::size_t size = 0;
    for (const Item& item : items) {
      BatchBuilder::Options options = item.options;
      options.cluster = group::LoneNode::kCluster;
      BatchBuilder builder(room.subspan(size), options);
      const auto bytes = [](const std::string& text) { return std::as_bytes(std::span(text)); };
      if (item.records > 0) {
        EXPECT_TRUE(builder.set_atomic(bytes(item.entries.front()), item.records));
      } else {
        for (const auto& entry : item.entries) EXPECT_TRUE(builder.append(bytes(entry)));
      }
      std::uint32_t batch_bytes = builder.finish().size_bytes();
      if (item.compression != Codec::kNone) {
        batch_bytes =
            codec::Compressor().compress(item.compression, room.subspan(size)).size_bytes();
      }
      const auto number = static_cast<std::uint32_t>(announced.size());
      announced.emplace_back(number, options.group.value(), batch_bytes);
      if (item.condition) {
        conditions.push_back(*item.condition);
        conditions.back().mutate_item(number);
      }
      size += batch_bytes;
    }
    change(announced, room.first(size));
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientAppendDirect(envelope, &announced, &conditions));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    client_.connection.cursor = {};
    client_.session.append_results.clear();
    return appends_->on_frame(client_.session,
                              {FrameKind::kClientAppend, bytes, room.first(size), 0});
  }
  Taken send(const std::vector<Item>& items) {
    return send(items, [](auto&, std::span<std::byte>) {});
  }
  /// Sends one item and returns its result once everything is committed.
  wire::AppendResult append(const Item& item) {
    EXPECT_EQ(send({item}), Taken::kYes);
    node_.commit_all();
    appends_->on_committed(node_.group());
    EXPECT_EQ(results().size(), 1u);
    return results().empty() ? wire::AppendResult() : results().front();
  }
  static Errc code(const wire::AppendResult& result) { return static_cast<Errc>(result.code()); }

  [[nodiscard]] const std::vector<wire::AppendResult>& results() const {
    return client_.session.append_results;
  }
  [[nodiscard]] Index last_index() { return node_.group().index.last_index(); }

  Client& client_ = add_client();
  std::optional<AppendRequests> appends_;
};

TEST_F(AppendTest, OnlyAnAdminAppendsToTheDirectory) {
  access::AuditLog audit(node_.directory() + "/audit.log", 1u << 20, NodeId(1));
  access::Guest guest(audit, "127.0.0.1:1");
  access::State state;
  state.mark = {.revision = 1, .origin = 7, .mode = AccessMode::kSecure};
  state.users = {{"anna", {{Grant::kAppend}}}};
  guest.proof.name = "anna";
  guest.forbidden = Errc::kForbidden;
  ASSERT_TRUE(guest.follow({state}));
  client_.session.guest = &guest;
  client_.session.features = kWriters;  // it may be any owner
  node_.add({NodeId(1)});
  node_.lead();
  const Item item{.options = {.group = GroupId(1)}};
  EXPECT_EQ(code(append(item)), Errc::kOk);
  node_.group().config.owner.kind = GroupOwner::Kind::kDirectory;
  EXPECT_EQ(code(append(item)), Errc::kForbidden);
  state.users = {{"anna", {{Grant::kAdmin}}}};
  ASSERT_TRUE(guest.follow({state}));
  EXPECT_EQ(code(append(item)), Errc::kOk);
}

// --- batches above a limit that has fallen -------------------------------------------------------

class PartsTest : public AppendTest {
 protected:
  static constexpr std::uint32_t kLimit = 4096;

  void SetUp() override {
    AppendTest::SetUp();
    node_.groups().batch_limit().set_own(kLimit);
    first_ = last_index().next();
  }
  static Item hundreds(std::size_t count, Item item = {}) {
    item.entries.assign(count, std::string(100, 'x'));
    return item;
  }
  /// The code of each entry of the last request. Committed entries must follow each other.
  std::vector<Errc> finish() {
    for (int round = 0; round < 3; ++round) {
      node_.commit_all();
      appends_->resume();
    }
    appends_->on_committed(node_.group());
    auto sorted = results();
    std::ranges::sort(sorted, {}, &wire::AppendResult::offset);
    std::vector<Errc> codes;
    Index next = first_;
    for (const wire::AppendResult& result : sorted) {
      EXPECT_EQ(result.offset(), codes.size());
      codes.insert(codes.end(), result.count(), code(result));
      if (code(result) != Errc::kOk) continue;
      EXPECT_EQ(Index(result.first_index()), std::exchange(next, next + result.count()));
      EXPECT_LE(node_.group().index.find(Index(result.first_index()))->location.size_bytes, kLimit);
    }
    EXPECT_EQ(last_index().next(), next);
    return codes;
  }
  /// Fills the memory for chunks, but for one part.
  void leave_little_room() {
    node_.groups().batch_limit().set_own(kBatchBytesMax);
    while (send({hundreds(300)}) == Taken::kYes) ASSERT_TRUE(results().empty());
    node_.groups().batch_limit().set_own(kLimit);
    waiting_.of(node_.group()).appends = {};
    first_ = last_index().next();
  }

  Index first_;
};

TEST_F(PartsTest, SmallEntriesLandInOrderAlsoFromACompressedBatch) {
  // A node decompresses no more than its own limit.
  EXPECT_EQ(code(append(hundreds(200, {.compression = Codec::kLz4}))), Errc::kTooLarge);
  group::BatchLimit& limit = node_.groups().batch_limit();
  limit.set_own(kBatchBytesMax);
  limit.hear(NodeId(2), kLimit);
  limit.update([](NodeId) { return true; });
  for (const Codec codec : {Codec::kNone, Codec::kLz4}) {
    first_ = last_index().next();
    Item item = hundreds(200, {.compression = codec});
    for (std::size_t i = 0; i < item.entries.size(); ++i) item.entries[i] += std::to_string(i * i);
    ASSERT_EQ(send({item}), Taken::kYes);
    EXPECT_EQ(finish(), std::vector(200, Errc::kOk));
  }
}

TEST_F(PartsTest, ARetryAddsOnlyItsNewEntries) {
  for (const std::size_t count : {100u, 250u}) {
    ASSERT_EQ(send({hundreds(count, data(kWriter, 1, 0))}), Taken::kYes);
    EXPECT_EQ(finish(), std::vector(count, Errc::kOk));
  }
}

TEST_F(PartsTest, OnlyWhatCannotFitIsRefused) {
  Item item{.entries = {"a", std::string(kLimit, 'b'), "c"}};
  ASSERT_EQ(send({item}), Taken::kYes);
  EXPECT_EQ(finish(), (std::vector{Errc::kOk, Errc::kTooLarge, Errc::kOk}));
  first_ = last_index().next();
  item.options = data(kWriter, 1, 0).options;
  ASSERT_EQ(send({item}), Taken::kYes);
  EXPECT_EQ(finish(), (std::vector{Errc::kOk, Errc::kTooLarge, Errc::kTooLarge}));
  EXPECT_EQ(code(append({.entries = {std::string(kLimit, 'b')}, .records = 2})), Errc::kTooLarge);
}

TEST_F(PartsTest, PartsWaitForRoomAndNothingOvertakesThem) {
  leave_little_room();
  ASSERT_EQ(send({hundreds(300)}), Taken::kYes);
  ASSERT_LT(last_index().next(), first_ + 300);
  node_.commit_all();
  EXPECT_EQ(send({Item{}}), Taken::kLater);
  EXPECT_EQ(finish(), std::vector(300, Errc::kOk));
  EXPECT_EQ(code(append({})), Errc::kOk);
}

TEST_F(PartsTest, AStepDownRefusesThePartsThatWaitAlsoIfTheNodeLeadsAgain) {
  leave_little_room();
  ASSERT_EQ(send({hundreds(300)}), Taken::kYes);
  const std::uint64_t taken = last_index().next() - first_;
  ASSERT_LT(taken, 300u);
  node_.group().raft.retire();
  node_.lead();
  const Index noop = last_index();
  appends_->resume();
  EXPECT_EQ(last_index(), noop);
  ASSERT_EQ(results().size(), 1u);
  EXPECT_EQ(code(results()[0]), Errc::kNotLeader);
  EXPECT_EQ(results()[0].offset(), taken);
  EXPECT_EQ(results()[0].count(), 300 - taken);
}

TEST_F(PartsTest, PartsWaitWhileTooMuchIsUncommitted) {
  raft::Raft& raft = node_.group().raft;
  raft = raft::Raft({.self = NodeId(1), .voters = {NodeId(1)}, .uncommitted_bytes_max = 3 * kLimit},
                    raft.hard_state(), raft.log());
  node_.lead();
  first_ = last_index().next();
  ASSERT_EQ(send({hundreds(300)}), Taken::kYes);
  EXPECT_GT(last_index(), first_);
  EXPECT_LE(raft.uncommitted_bytes(), 3 * kLimit);
  EXPECT_TRUE(results().empty());
  EXPECT_EQ(finish(), std::vector(300, Errc::kOk));
}

TEST_F(PartsTest, AStopRefusesThePartsThatWait) {
  leave_little_room();
  ASSERT_EQ(send({hundreds(300)}), Taken::kYes);
  appends_->stop();
  const std::vector<Errc> codes = finish();
  ASSERT_EQ(codes.size(), 300u);
  EXPECT_EQ(codes.back(), Errc::kShuttingDown);
}

// --- compressed batches --------------------------------------------------------------------------

const Item kCompressed{.entries = {std::string(1000, 'a'), "b"}, .compression = Codec::kLz4};

TEST_F(AppendTest, ACompressedBatchIsStoredAsItCame) {
  const wire::AppendResult result = append(kCompressed);
  EXPECT_EQ(code(result), Errc::kOk);
  EXPECT_EQ(result.count(), 2u);
  EXPECT_LT(node_.group().index.find(last_index())->location.size_bytes, 200u);
}

TEST_F(AppendTest, ABatchThatDoesNotDecompressNeverEntersTheLog) {
  const Index before = last_index();
  const auto spoil_second = [](auto& items, std::span<std::byte> batches) {
    test::spoil_stream(batches.subspan(items[0].batch_bytes()));
  };
  EXPECT_EQ(send({kCompressed, kCompressed}, spoil_second), Taken::kYes);
  ASSERT_EQ(results().size(), 1u);
  EXPECT_EQ(results()[0].request_id(), 1u);
  EXPECT_EQ(code(results()[0]), Errc::kInvalidRequest);
  EXPECT_EQ(last_index(), before + 2);
}

TEST_F(AppendTest, TheLargestBatchIsMeasuredAfterDecompression) {
  Item item{.entries = {std::string(kBatchBytesMax - kBatchHeaderBytes - 4, 'a')},
            .compression = Codec::kZstd};
  EXPECT_EQ(code(append(item)), Errc::kOk);
  item.entries[0] += 'a';
  EXPECT_EQ(code(append(item)), Errc::kTooLarge);
}

// --- frames --------------------------------------------------------------------------------------

TEST_F(AppendTest, S81_AFrameOfWhichAPartIsNotValidHasNoEffect) {
  const Index before = last_index();
  const auto flip = [](std::size_t at) {
    return [at](auto& items, std::span<std::byte> batches) {
      batches[items[0].batch_bytes() + at] ^= std::byte{1};
    };
  };
  EXPECT_EQ(send({{}, {}}, flip(60)), Taken::kClose) << "a header";
  EXPECT_EQ(send({{}, {}}, flip(kBatchHeaderBytes + 5)), Taken::kClose) << "a payload";
  const auto wrong_size = [](auto& items, std::span<std::byte>) {
    items[1] = wire::AppendItem(1, 0, items[1].batch_bytes() - 8);
  };
  EXPECT_EQ(send({{}, {}}, wrong_size), Taken::kClose);
  const auto one_too_few = [](auto& items, std::span<std::byte>) { items.pop_back(); };
  EXPECT_EQ(send({{}, {}}, one_too_few), Taken::kClose);
  EXPECT_EQ(last_index(), before);
}

TEST_F(AppendTest, EachBatchOfAFrameIsAnswered) {
  const Index before = last_index();
  EXPECT_EQ(send({{}, behind({}, wire::Condition::LastIs), {}}), Taken::kYes);
  node_.commit_all();
  appends_->on_committed(node_.group());
  ASSERT_EQ(results().size(), 3u);
  EXPECT_EQ(code(results()[0]), Errc::kInvalidRequest) << "of the second item alone";
  EXPECT_EQ(results()[0].request_id(), 1u);
  EXPECT_EQ(results()[2].first_index(), (before + 2).value());
}

TEST_F(AppendTest, S81_AClientThatDoesNotNameTheClusterCannotAnnounceABatchOfAnotherSize) {
  ClientRequests::Options options;
  options.batch_bytes_max = kBatchBytesMax;
  options.send_queue_bytes_max = 1u << 20;
  const LoneCluster cluster;
  ClientRequests requests(node_.io(), options, node_.groups(), node_.commit(), cluster, events());
  std::vector<std::uint64_t> words(64);
  const auto room = std::as_writable_bytes(std::span(words));
  BatchBuilder builder(room, {.cluster = group::LoneNode::kCluster});
  ASSERT_TRUE(builder.append({}));
  const std::uint32_t size = builder.finish().size_bytes();
  client_.session.names_cluster = false;
  for (const std::uint32_t announced : {size, size + 1, size + 8}) {
    const std::vector<wire::AppendItem> items{{1, 0, announced}};
    client_.connection.cursor = {};
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientAppendDirect(envelope, &items));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    EXPECT_EQ(requests.on_frame(client_.session,
                                {FrameKind::kClientAppend, bytes, room.first(announced), 0}),
              announced == size ? Taken::kYes : Taken::kClose)
        << announced - size;
  }
}

// --- producers -----------------------------------------------------------------------------------

TEST_F(AppendTest, S72_DataOfAnUnknownEpochIsRefused) {
  EXPECT_EQ(code(append(data(kWriter, 0))), Errc::kUnknownProducer);
  EXPECT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk);
  EXPECT_EQ(code(append(data(kWriter, 0))), Errc::kOk);
}

TEST_F(AppendTest, S113_ASecondOwnerOfAnEpochIsFenced) {
  EXPECT_EQ(code(append(epoch(kWriter, 5))), Errc::kOk);
  const auto again = append(epoch(kWriter, 5));
  EXPECT_EQ(code(again), Errc::kFenced);
  EXPECT_EQ(again.expected_sequence(), 5u);
}

TEST_F(AppendTest, AWriterThatWasReplacedWritesNoMore) {
  ASSERT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk);
  ASSERT_EQ(code(append(data(kWriter, 0))), Errc::kOk);
  ASSERT_EQ(code(append(epoch(kWriter, 2, /*fence=*/true))), Errc::kOk);
  const Index before = last_index();
  EXPECT_EQ(code(append(data(kWriter, 1))), Errc::kFenced);
  EXPECT_EQ(code(append(data(kWriter, 0))), Errc::kFenced) << "nor is a retry of it answered";
  EXPECT_EQ(last_index(), before);
}

TEST_F(AppendTest, S73_ASequenceThatIsInTheLogIsCalledADuplicate) {
  Item item{.options = {.producer = kWriter, .first_sequence = Sequence(1)}};
  const auto first = append(item);
  EXPECT_EQ(first.duplicate(), 0u);
  item.entries = {"other bytes"};
  const auto second = append(item);
  EXPECT_EQ(code(second), Errc::kOk);
  EXPECT_EQ(second.duplicate(), 1u);
  EXPECT_EQ(second.first_index(), first.first_index());
}

TEST_F(AppendTest, S80_WhatLandedLongAgoIsNotCalledRefused) {
  // Two that take turns, so that each batch is a range of its own.
  std::uint64_t sequence = 1;
  for (; sequence <= group::kRangesRemembered + 2; ++sequence) {
    for (const ProducerId producer : {kWriter, kOther}) {
      ASSERT_EQ(
          code(append({.options = {.producer = producer, .first_sequence = Sequence(sequence)}})),
          Errc::kOk);
    }
  }
  const auto old = append({.options = {.producer = kWriter, .first_sequence = Sequence(1)}});
  EXPECT_EQ(code(old), Errc::kOk);
  EXPECT_EQ(old.first_index(), 0u) << "where is forgotten";
  EXPECT_EQ(old.count(), 1u);
}

TEST_F(AppendTest, AnAtomicBatchIsNeverCut) {
  ASSERT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk);
  Item batch = data(kWriter, 0);
  batch.records = 3;
  const auto first = append(batch);
  ASSERT_EQ(code(first), Errc::kOk);
  EXPECT_EQ(first.count(), 3u);
  const Index before = last_index();
  EXPECT_EQ(append(batch).first_index(), first.first_index()) << "known whole";
  batch.options.first_sequence = Sequence(2);
  const auto overlapping = append(batch);
  EXPECT_EQ(code(overlapping), Errc::kPartlyKnown);
  EXPECT_EQ(overlapping.expected_sequence(), 3u);
  EXPECT_EQ(overlapping.count(), 3u);
  EXPECT_EQ(last_index(), before);
}

TEST_F(AppendTest, AnAtomicBatchThatLandedInPartsIsAnsweredWhole) {
  for (const ProducerId producer : {kWriter, kOther}) {
    ASSERT_EQ(code(append(epoch(producer, 1))), Errc::kOk);
    ASSERT_EQ(code(append(data(producer, 0))), Errc::kOk);
  }
  ASSERT_EQ(code(append(data(kWriter, 1))), Errc::kOk);
  const Index before = last_index();
  Item batch = data(kWriter, 0);
  batch.records = 2;
  const auto again = append(batch);
  EXPECT_EQ(code(again), Errc::kOk);
  EXPECT_EQ(again.offset(), 0u);
  EXPECT_EQ(again.count(), 2u);
  EXPECT_EQ(again.first_index(), 0u) << "no one place is that of all";
  EXPECT_EQ(last_index(), before);
}

// --- conditions ----------------------------------------------------------------------------------

TEST_F(AppendTest, S93_AnAppendLandsOnlyBehindTheEntryThatItNames) {
  for (const ProducerId producer : {kWriter, kOther}) {
    ASSERT_EQ(code(append(epoch(producer, 1))), Errc::kOk);
  }
  const auto first = append(behind(data(kWriter, 0), wire::Condition::LastIs));
  ASSERT_EQ(code(first), Errc::kOk) << "there was no data yet: epochs and no-ops do not count";
  ASSERT_EQ(code(append(behind(data(kWriter, 1), wire::Condition::LastIsMine))), Errc::kOk);
  const auto stranger = append(data(kOther, 0));
  ASSERT_EQ(code(stranger), Errc::kOk);
  const Index before = last_index();
  const auto conflict = append(behind(data(kWriter, 2), wire::Condition::LastIsMine));
  EXPECT_EQ(code(conflict), Errc::kConflict);
  EXPECT_EQ(conflict.first_index(), stranger.first_index());
  EXPECT_EQ(conflict.term(), stranger.term());
  EXPECT_EQ(last_index(), before);
  const Index end(conflict.first_index());
  EXPECT_EQ(code(append(
                behind(data(kWriter, 2), wire::Condition::LastIs, end, Term(conflict.term() + 1)))),
            Errc::kConflict);
  EXPECT_EQ(
      code(append(behind(data(kWriter, 2), wire::Condition::LastIs, end, Term(conflict.term())))),
      Errc::kOk);
}

TEST_F(AppendTest, ARetryIsAnsweredWhateverTheLogsEndIsByNow) {
  ASSERT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk);
  const Item item = behind(data(kWriter, 0), wire::Condition::LastIs);
  const auto first = append(item);
  ASSERT_EQ(code(first), Errc::kOk);
  const auto again = append(item);
  EXPECT_EQ(code(again), Errc::kOk);
  EXPECT_EQ(again.first_index(), first.first_index());
}

TEST_F(AppendTest, S94_ANoopBetweenTwoConditionalAppendsDoesNotCount) {
  ASSERT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk);
  ASSERT_EQ(code(append(data(kWriter, 0))), Errc::kOk);
  alignas(8) std::array<std::byte, 128> noop{};
  BatchBuilder builder(
      noop, {.cluster = group::LoneNode::kCluster, .group = GroupId(0), .kind = BatchKind::kNoop});
  ASSERT_TRUE(builder.append({}));
  const auto bytes = std::span(noop).first(builder.finish().size_bytes());
  ASSERT_EQ(node_.groups().propose(node_.group(), bytes).answer, group::Proposed::Answer::kPlaced);
  EXPECT_EQ(code(append(behind(data(kWriter, 1), wire::Condition::LastIsMine))), Errc::kOk);
}

TEST_F(AppendTest, S94_AConditionHoldsAcrossATrimOfAllData) {
  ASSERT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk);
  const auto first = append(data(kWriter, 0));
  ASSERT_EQ(node_.groups().propose_trim(node_.group(), last_index().next()).answer,
            group::Proposed::Answer::kPlaced);
  node_.commit_all();
  node_.groups().apply_trims(node_.group());
  ASSERT_GT(node_.group().index.first_index(), Index(first.first_index()));
  EXPECT_EQ(code(append(behind(data(kWriter, 1), wire::Condition::LastIs,
                               Index(first.first_index()), Term(first.term())))),
            Errc::kOk);
}

class CopiesTest : public AppendTest {
 protected:
  /// The place behind the end of the log.
  Seal next_place() {
    return {node_.group().raft.term(), last_index().next(), node_.group().index.last_checksum(),
            42};
  }
  /// Sends the items as a chain from `seal` on. Returns the first refusal.
  Errc send_copies(std::vector<Item> items, Seal seal) {
    for (Item& item : items) item = behind(item, wire::Condition::Copy);
    const Taken taken = send(items, [&](auto&, std::span<std::byte> rest) {
      while (!rest.empty()) {
        seal_batch(rest, seal);
        const BatchView batch = BatchView::trusted(rest);
        seal.first_index = batch.last_index().next();
        seal.previous_checksum = sent_checksum_ = batch.header_checksum();
        rest = rest.subspan(batch.size_bytes());
      }
    });
    EXPECT_EQ(taken, Taken::kYes);
    const auto& results = client_.session.append_results;
    return results.empty() ? Errc::kOk : code(results.front());
  }

  std::uint64_t sent_checksum_ = 0;
};

TEST_F(CopiesTest, TheyLandOnceWithTheirBytes) {
  const Seal place = next_place();
  for (const Errc answer : {Errc::kOk, Errc::kConflict}) {
    EXPECT_EQ(send_copies({{}, data(kWriter, 5)}, place), answer);
    EXPECT_EQ(node_.group().index.last_checksum(), sent_checksum_);
  }
}

TEST_F(CopiesTest, NoneLandsBehindARefusedOneAlthoughItsIndexFits) {
  const Seal place = next_place();
  ASSERT_EQ(code(append({})), Errc::kOk);
  EXPECT_EQ(send_copies({{}, {}}, place), Errc::kConflict);
  EXPECT_EQ(last_index(), place.first_index);
}

TEST_F(CopiesTest, TheyNeedTheTermOfTheLeaderAndATime) {
  Seal later = next_place(), timeless = next_place();
  later.term = later.term.next();
  timeless.timestamp_ns = 0;
  EXPECT_EQ(send_copies({Item{}}, later), Errc::kConflict);
  EXPECT_EQ(send_copies({Item{}}, timeless), Errc::kInvalidRequest);
}

TEST_F(CopiesTest, TheyPassNoFenceAndAddNotTooMany) {
  ASSERT_EQ(code(append(epoch(kWriter, 2, /*fence=*/true))), Errc::kOk);
  EXPECT_EQ(send_copies({data(kWriter, 0, 1)}, next_place()), Errc::kFenced);
  EXPECT_EQ(send_copies({epoch(kWriter, 2)}, next_place()), Errc::kFenced);
  std::vector<Item> fences;
  for (std::uint64_t id = 100; id < 116; ++id) fences.push_back(epoch(ProducerId(id), 1, true));
  EXPECT_EQ(send_copies(fences, next_place()), Errc::kTooManyFences);
}

TEST_F(AppendTest, AConditionNeedsAProducer) {
  EXPECT_EQ(code(append(behind({}, wire::Condition::LastIs))), Errc::kInvalidRequest);
}

TEST_F(AppendTest, AnEpochHasNoCondition) {
  const Index before = last_index();
  for (const auto condition : {wire::Condition::LastIs, wire::Condition::LastIsMine}) {
    EXPECT_EQ(code(append(behind(epoch(kWriter, 1), condition))), Errc::kInvalidRequest);
  }
  EXPECT_EQ(last_index(), before);
  EXPECT_EQ(code(append(epoch(kWriter, 1))), Errc::kOk) << "it did not begin";
}

}  // namespace
}  // namespace sluice::serving::append_test
