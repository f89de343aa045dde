// engine/replication/peer_link: a leader's side of a connection to one peer. Sockets and clock are
// in memory; the leader's log is on a real disk.
#include "engine/replication/peer_link.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "engine/net/frames.h"
#include "engine/replication/outbox.h"
#include "engine/replication/peer_requests.h"
#include "tests/client/fake_io.h"
#include "tests/group/lone_node.h"
#include "tests/segments/samples.h"
#include "tests/sim/frame_tap.h"
#include "wire/checksum.h"

namespace sluice::replication::peer_link_test {
namespace {

constexpr NodeId kSelf{1}, kPeer{2};
constexpr std::uint32_t kBatchBytesMax = 32u << 10;
constexpr std::uint32_t kBeatMs = 50;
constexpr const char* kCluster = "test";

class PeerLinkTest : public testing::Test, private client::FakePeer, private PeerLink::Events {
 protected:
  void SetUp() override {
    node_.add({kSelf, kPeer});
    lead();
    io_.add_peer("peer", *this);
    const std::map<NodeId, segments::PeerState> known{{kPeer, {.directory = {5, 6}, .at = {}}}};
    directories_ = std::make_unique<PeerDirectories>(node_.commit(), known);
    PeerLink::Events& events = *this;
    link_ = std::make_unique<PeerLink>(
        io_,
        PeerLink::Options{
            .peer = kPeer,
            .bit = 1,
            .addresses = {"peer"},
            .self = {.cluster_name = kCluster, .node = kSelf, .shards = 1, .groups = 2},
            .batch_bytes_max = kBatchBytesMax,
            .silence_ns_max = 1'000'000'000,
            .beat_ns = kBeatMs * 1'000'000,
            .requeue_ns = kBeatMs * 1'000'000},
        node_.commit(), *directories_, events);
    connect();
  }
  void TearDown() override {
    link_->stop();
    while (!link_->gone()) io_.run_once();
  }

  void connect() {
    for (const int before = socket_; socket_ == before; io_.run_ms(5)) link_->tick();
    accept_hello();
    io_.run_ms(1);
    ASSERT_TRUE(up_);
  }
  [[nodiscard]] raft::Raft& raft() { return node_.group().raft; }
  /// With the peer's vote. The log has a no-op, then a batch of three entries.
  void lead() {
    while (raft().role() != raft::Role::kPreCandidate) raft().tick();
    raft().step(kPeer, raft::VoteReply{raft().term().next(), true, /*pre_vote=*/true});
    raft().step(kPeer, raft::VoteReply{raft().term(), true, /*pre_vote=*/false});
    while (raft().role() != raft::Role::kLeader) node_.write();
    node_.groups().propose_noop(node_.group());
    std::vector<std::uint64_t> words(64);
    const auto bytes = std::as_writable_bytes(std::span(words));
    BatchBuilder builder(bytes, {.cluster = group::LoneNode::kCluster, .group = node_.group().id});
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(builder.append({}));
    const std::size_t size = builder.finish().size_bytes();
    EXPECT_EQ(node_.groups().propose(node_.group(), bytes.first(size)).answer,
              group::Proposed::Answer::kPlaced);
    while (raft().durable_index() < Index(4)) node_.write();
  }
  void send_what_is_due() {
    link_->want(node_.group());
    link_->pump();
    io_.run_ms(1);
  }

  /// As a shard does it. Returns true if a frame has left.
  bool visit() {
    sent_.clear();
    queue_entries(node_.group(), {&link_, 1});
    link_->pump();
    io_.run_ms(1);
    return !sent_.empty();
  }
  /// The peer has the whole log, and its answer has these flags.
  void acknowledge(std::uint16_t flags) {
    const Index last = raft().log().last_index();
    raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = last});
    const wire::AppendReply reply(raft().term().value(), last.value(), 0, 0, 0,
                                  node_.group().id.value(), 0, 0, flags);
    flatbuffers::FlatBufferBuilder envelope;
    const auto replies = envelope.CreateVectorOfStructs(&reply, 1);
    envelope.Finish(wire::CreatePeerMessages(envelope, 0, 0, 0, replies));
    io_.peer_sends(socket_, net::make_frame(FrameKind::kPeerMessages, envelope));
    io_.run_ms(1);
  }
  /// Commits `count` batches, each after a pause. Then the news of the last commit is due.
  void commit(int count, std::uint32_t pause_ms, std::uint16_t flags) {
    for (int i = 0; i < count; ++i) {
      io_.run_ms(pause_ms);
      link_->tick();
      ASSERT_EQ(node_.propose(100).answer, group::Proposed::Answer::kPlaced);
      while (raft().durable_index() < raft().log().last_index()) node_.write();
      ASSERT_TRUE(visit()) << "entries never wait";
      acknowledge(flags);
    }
    raft().tick();
    ASSERT_TRUE(raft().append_due(kPeer));
  }

  client::FakeIo io_;
  group::LoneNode node_;
  std::unique_ptr<PeerDirectories> directories_;
  std::unique_ptr<PeerLink> link_;
  bool up_ = false;
  int socket_ = 0;
  std::vector<std::byte> sent_;

 private:
  Dial on_dial(int socket) override {
    socket_ = socket;
    return Dial::kAccepted;
  }
  void accept_hello() {
    flatbuffers::FlatBufferBuilder envelope;
    const wire::DirectoryIdBytes directory(5, 6);
    envelope.Finish(wire::CreateHelloReply(envelope, 0, 0, 0, cluster_id_of(kCluster).value(),
                                           kPeer.value(), &directory, 0, 1, 2, kBatchBytesMax, 0,
                                           kVersion, kVersion, 0, 0, 0, nullptr, 0, 0, kFeatures));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    std::vector<std::byte> frame(frame_prefix_bytes(bytes.size()));
    write_frame_prefix(frame, FrameKind::kHelloReply, bytes, 0);
    io_.peer_sends(socket_, frame);
  }
  void on_bytes(int, std::span<const std::byte> bytes) override {
    sent_.insert(sent_.end(), bytes.begin(), bytes.end());
  }
  void on_link_up(NodeId peer, Lane) override {
    up_ = true;
    raft().on_link_up(peer);
  }
  void on_link_down(NodeId peer, Lane) override {
    up_ = false;
    raft().on_link_down(peer);
  }
  bool on_replies(NodeId, Lane, const wire::PeerMessages&) override { return true; }
  void on_link_refused(NodeId, const std::string& why) override { ADD_FAILURE() << why; }
  void on_woken(group::Group& group) override { node_.groups().note_awake(group); }
  void on_released(NodeId, Lane, std::span<const std::uint8_t>) override {}
  void on_log_damaged(const std::string& what) override { ADD_FAILURE() << what; }
};

TEST_F(PeerLinkTest, S88_APeerThatNamesAPlaceWithinABatchIsCutOff) {
  send_what_is_due();
  ASSERT_TRUE(up_);
  raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(1)});
  // The batch has the indexes 2 to 4. A follower that got it whole has no place within it.
  raft().step(kPeer, raft::AppendReply{.term = raft().term(),
                                       .rejected = true,
                                       .rejected_index = Index(4),
                                       .hint_index = Index(4),
                                       .hint_term = raft().term()});
  ASSERT_EQ(raft().progress(kPeer)->next_index(), Index(4));
  send_what_is_due();
  EXPECT_FALSE(up_);

  connect();
  send_what_is_due();
  EXPECT_TRUE(up_) << "a new connection owes nothing to what was said on the old one";
}

TEST_F(PeerLinkTest, S128_ANewConnectionBeginsWithASmallFrame) {
  constexpr std::size_t kLargeBytes = 30'000;
  ASSERT_EQ(node_.propose(kLargeBytes).answer, group::Proposed::Answer::kPlaced);
  node_.write();
  // The peer has all but the large batch, and the connection breaks.
  raft().on_append_sent(kPeer, Index(4), 0);
  raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(4)});
  link_->dial_anew();
  connect();
  sent_.clear();
  send_what_is_due();
  EXPECT_GT(sent_.size(), 0u);
  EXPECT_LT(sent_.size(), kLargeBytes);
  raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(4)});
  send_what_is_due();
  EXPECT_GT(sent_.size(), kLargeBytes);
}

TEST_F(PeerLinkTest, TheCommitIndexWaitsOnlyForFrequentEntriesToAFollowerWithoutReaders) {
  send_what_is_due();
  acknowledge(kReplyHasNoReaders);
  commit(10, /*pause_ms=*/100, kReplyHasNoReaders);
  EXPECT_TRUE(visit()) << "entries are rare";
  commit(30, /*pause_ms=*/25, /*flags=*/0);
  EXPECT_TRUE(visit()) << "the follower has readers";

  commit(1, /*pause_ms=*/1, kReplyHasNoReaders);
  EXPECT_FALSE(visit());
  io_.run_ms(kBeatMs);
  EXPECT_TRUE(visit()) << "no entries came";

  commit(1, /*pause_ms=*/1, kReplyHasNoReaders);
  EXPECT_FALSE(visit());
  link_->queue_control(node_.group().id,
                       {.kind = raft::Control::Kind::kConfirm, .term = raft().term()});
  EXPECT_TRUE(visit());
  EXPECT_FALSE(raft().append_due(kPeer)) << "it has left with the other message";
}

TEST_F(PeerLinkTest, TheCommitOfAnEntryThatTheFollowerActsOnDoesNotWait) {
  send_what_is_due();
  acknowledge(kReplyHasNoReaders);
  commit(30, /*pause_ms=*/25, kReplyHasNoReaders);
  ASSERT_FALSE(visit()) << "the commit of data waits";

  ASSERT_EQ(node_.groups().propose_trim(node_.group(), Index(2)).answer,
            group::Proposed::Answer::kPlaced);
  while (raft().durable_index() < raft().log().last_index()) node_.write();
  ASSERT_TRUE(visit());
  acknowledge(kReplyHasNoReaders);
  raft().tick();
  ASSERT_TRUE(raft().append_due(kPeer));
  EXPECT_TRUE(visit());
}

TEST_F(PeerLinkTest, ALeaderThatHasCommittedAllHasWorkOnlyForItsHeartbeats) {
  const auto is_idle = [this] { return is_between_heartbeats(node_.group(), {&link_, 1}); };
  send_what_is_due();
  EXPECT_FALSE(is_idle()) << "nothing is committed";
  raft().on_append_sent(kPeer, Index(4), 0);
  const auto count_work = [&](std::uint32_t ticks) {
    std::uint32_t count = 0;
    for (std::uint32_t i = 0; i < ticks; ++i) {
      raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(4)});
      raft().tick();
      if (is_idle()) continue;
      ++count;
      send_what_is_due();
    }
    return count;
  };
  EXPECT_EQ(count_work(1), 1u) << "the follower hears of the commit";
  EXPECT_EQ(count_work(3 * raft::Options{}.heartbeat_ticks), 3u);

  link_->dial_anew();
  EXPECT_FALSE(is_idle()) << "without a link, no heartbeat would make the shard look at it";
}

TEST_F(PeerLinkTest, AGroupWithoutTicksIsWokenWhenItsEntriesLeave) {
  send_what_is_due();
  raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(4)});
  ASSERT_EQ(node_.propose(100).answer, group::Proposed::Answer::kPlaced);
  node_.groups().tick_awake([](group::Group&) { return false; });
  send_what_is_due();
  EXPECT_TRUE(node_.group().awake);
}

TEST_F(PeerLinkTest, ACatchUpInsideAFoldedRunWaitsForTheUnfolding) {
  constexpr std::size_t kEntryBytes = 5000;
  send_what_is_due();
  raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(4)});
  ASSERT_EQ(node_.propose(kEntryBytes).answer, group::Proposed::Answer::kPlaced);
  node_.write();
  node_.fold(Index(2), Index(5));
  sent_.clear();
  send_what_is_due();
  EXPECT_TRUE(up_);
  EXPECT_LT(sent_.size(), kEntryBytes);
  ASSERT_TRUE(node_.unfold_if_wanted());
  link_->tick();
  send_what_is_due();
  EXPECT_GT(sent_.size(), kEntryBytes);
}

/// The node that gets what PeerLink sends.
class Receiver : private PeerRequests::Events {
 public:
  Receiver(io::Io& io, net::Connection& connection, std::uint32_t producers_max)
      : session_{kPeer, connection} {
    node_.add({kSelf, kPeer}, {}, raft::LogView{}, segments::GroupIndex{},
              group::ProducerTable(producers_max));
    PeerRequests::Events& events = *this;
    requests_.emplace(io, group::LoneNode::kCluster, kBatchBytesMax, node_.groups(), node_.commit(),
                      events);
  }
  void take(const FrameView& frame) {
    session_.connection.cursor = {};
    EXPECT_EQ(requests_->on_requests(session_, frame), net::Connection::Taken::kYes);
  }
  /// A request with one new batch behind `prev`, from a leader of this term.
  net::Connection::Taken append(Term term, const segments::TrimPoint& prev) {
    const segments::test::SealedBatch batch(
        {group().id, term, prev.prev_index.next(), prev.prev_checksum},
        storage::StreamOnDisk::options(0, 0));
    const std::vector requests{wire::AppendRequest(term.value(), prev.prev_index.value(),
                                                   prev.prev_term.value(), 0, group().id.value(),
                                                   batch.view().size_bytes())};
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreatePeerMessagesDirect(envelope, nullptr, nullptr, &requests));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    session_.connection.cursor = {};
    return requests_->on_requests(session_,
                                  {FrameKind::kPeerMessages, bytes, batch.view().bytes(), 0});
  }
  void end_round() { requests_->settle(session_); }
  [[nodiscard]] PeerSession& session() { return session_; }
  [[nodiscard]] group::LoneNode& node() { return node_; }
  [[nodiscard]] group::Group& group() { return node_.group(); }
  [[nodiscard]] const LogStartParts& parts() const { return session_.log_start_parts; }

 private:
  void on_truncated(group::Group&, Index) override {}
  void on_log_damaged(const std::string& what) override { ADD_FAILURE() << what; }
  PeerSession* session_of(NodeId, GroupId) override { return &session_; }
  void on_clock(NodeId, std::uint64_t) override {}

  group::LoneNode node_;
  PeerSession session_;
  std::optional<PeerRequests> requests_;
};

TEST_F(PeerLinkTest, S95_ALogStartBringsEveryFenceInParts) {
  constexpr std::uint32_t kFences = 700, kProducersMax = 2000;
  const auto fence = [](std::uint64_t id) {
    return group::Producer{ProducerId(id), ProducerEpoch(5)};
  };
  node_.group().producers = group::ProducerTable(kProducersMax);
  for (std::uint64_t id = 1; id <= kFences; ++id) {
    node_.group().producers.add({.producer = fence(id),
                                 .kind = BatchKind::kEpoch,
                                 .fence = true,
                                 .first_sequence = Sequence(1),
                                 .first_index = Index(1),
                                 .term = Term(1),
                                 .count = 1},
                                Index(1));
    node_.group().producers.add({.producer = fence(id),
                                 .first_sequence = Sequence(1),
                                 .first_index = Index(2),
                                 .term = Term(1),
                                 .count = 1},
                                Index(2));
  }
  // The log is trimmed, and then the peer turns out to have lost its own.
  const auto acknowledge = [&] {
    send_what_is_due();
    raft().step(kPeer,
                raft::AppendReply{.term = raft().term(), .match_index = raft().log().last_index()});
  };
  acknowledge();
  acknowledge();
  ASSERT_EQ(node_.groups().propose_trim(node_.group(), Index(5)).answer,
            group::Proposed::Answer::kPlaced);
  while (raft().durable_index() < raft().log().last_index()) node_.write();
  acknowledge();
  node_.groups().apply_trims(node_.group());
  ASSERT_EQ(node_.group().index.first_index(), Index(5));
  raft().on_link_down(kPeer);
  raft().on_link_up(kPeer);
  send_what_is_due();
  raft().step(kPeer, raft::AppendReply{.term = raft().term(),
                                       .rejected = true,
                                       .rejected_index = raft().log().last_index()});
  sent_.clear();
  send_what_is_due();

  Receiver receiver(io_, *link_->connection(), kProducersMax);
  group::ProducerTable from_parts(kProducersMax);
  std::size_t parts = 0;
  sim::FrameTap tap;
  tap.take(sent_, [&](const FrameView& frame) {
    const auto messages = envelope_as<wire::PeerMessages>(frame);
    ASSERT_TRUE(messages);
    if (const wire::LogStart* start = (*messages)->log_start()) {
      EXPECT_EQ(receiver.group().index.first_index(), Index(1)) << "a part is no beginning";
      if (start->prev_index() == 0) {
        ++parts;
        const auto bytes = std::span(start->producers()->data(), start->producers()->size());
        EXPECT_LE(bytes.size(), kBatchBytesMax);
        EXPECT_TRUE(from_parts.restore(std::as_bytes(bytes)));
      }
    }
    receiver.take(frame);
  });
  EXPECT_GE(parts, 2u);
  EXPECT_EQ(receiver.group().index.first_index(), Index(5));
  for (std::uint64_t id = 1; id <= kFences; ++id) {
    const group::Producer old{ProducerId(id), ProducerEpoch(3)};
    constexpr auto kFenced = group::ProducerTable::Answer::kFenced;
    ASSERT_EQ(from_parts.check_epoch(old, false).answer, kFenced) << id;
    ASSERT_EQ(receiver.group().producers.check_epoch(old, false).answer, kFenced) << id;
  }
}

TEST_F(PeerLinkTest, PartsOfALogStartStayUntilItsEndAlsoForAnUnknownGroup) {
  constexpr GroupId kUnknown{9};
  Receiver receiver(io_, *link_->connection(), 16);
  const auto take = [&](std::uint64_t prev_index) {
    flatbuffers::FlatBufferBuilder envelope;
    const auto producers = envelope.CreateVector(std::vector<std::uint8_t>(100));
    const auto start =
        wire::CreateLogStart(envelope, kUnknown.value(), 1, prev_index, 1, 0, producers);
    envelope.Finish(wire::CreatePeerMessages(envelope, 0, 0, 0, 0, 0, start));
    const auto frame = net::make_frame(FrameKind::kPeerMessages, envelope);
    receiver.take(*parse_frame(frame, frame.size()));
    return receiver.parts().of(kUnknown, Term(1)).size();
  };
  EXPECT_EQ(take(0), 1u);
  EXPECT_EQ(take(0), 2u);
  EXPECT_EQ(take(5), 0u) << "the leader sends all of them again";
}

TEST_F(PeerLinkTest, AFollowerCutsInsideAFoldedRunAfterTheUnfolding) {
  using Taken = net::Connection::Taken;
  Receiver receiver(io_, *link_->connection(), 16);
  const segments::GroupIndex& index = receiver.group().index;
  std::vector<segments::TrimPoint> ends(1);
  while (index.last_index() < Index(3)) {
    ASSERT_EQ(receiver.append(Term(1), ends.back()), Taken::kYes);
    ends.push_back({index.last_index(), index.last_term(), index.last_checksum()});
  }
  receiver.node().fold(Index(1), Index(3));
  EXPECT_EQ(receiver.append(Term(1), ends[1]), Taken::kYes) << "it has this batch";
  EXPECT_EQ(receiver.append(Term(2), ends[1]), Taken::kLater);
  EXPECT_EQ(receiver.group().raft.log().last_index(), Index(3));
  ASSERT_TRUE(receiver.node().unfold_if_wanted());
  EXPECT_EQ(receiver.append(Term(2), ends[1]), Taken::kYes);
  EXPECT_EQ(index.last_index(), Index(2));
  EXPECT_EQ(index.last_term(), Term(2));
}

TEST_F(PeerLinkTest, AnswersWaitForAWriteUntilATickInALaterRound) {
  Receiver receiver(io_, *link_->connection(), 16);
  receiver.end_round();
  ASSERT_EQ(receiver.append(Term(1), {}), net::Connection::Taken::kYes);
  receiver.session().tick();
  receiver.end_round();
  EXPECT_TRUE(receiver.session().awaits_write);
  receiver.session().tick();
  EXPECT_FALSE(receiver.session().awaits_write);
}

TEST_F(PeerLinkTest, ARefusedBatchThatBeginsInsideAGapDoesNotWaitForItsRepair) {
  using Taken = net::Connection::Taken;
  Receiver receiver(io_, *link_->connection(), 16);
  const segments::GroupIndex& index = receiver.group().index;
  std::vector<segments::TrimPoint> ends(1);
  for (const std::uint64_t term : {1u, 3u, 3u, 3u, 3u}) {
    ASSERT_EQ(receiver.append(Term(term), ends.back()), Taken::kYes);
    ends.push_back({index.last_index(), index.last_term(), index.last_checksum()});
  }
  receiver.node().lose(Index(2), Index(5));
  EXPECT_EQ(receiver.append(Term(2), {Index(3), Term(2), 77}), Taken::kYes) << "a deposed leader";
  EXPECT_EQ(receiver.append(Term(4), {Index(3), Term(2), 77}), Taken::kYes) << "another log";
  EXPECT_EQ(index.find(Index(2))->last_index(), Index(5));
}

TEST_F(PeerLinkTest, BatchesThatNeedSeveralFramesLeaveInOneSend) {
  constexpr std::size_t kBatches = 10, kEntryBytes = 20'000;
  send_what_is_due();
  raft().step(kPeer, raft::AppendReply{.term = raft().term(), .match_index = Index(4)});
  for (std::size_t i = 0; i < kBatches; ++i) {
    while (node_.propose(kEntryBytes).answer != group::Proposed::Answer::kPlaced) node_.write();
  }
  sent_.clear();
  const std::size_t sends = io_.sends_begun;
  send_what_is_due();
  EXPECT_GT(sent_.size(), kBatches * kEntryBytes);
  EXPECT_EQ(io_.sends_begun, sends + 1);
}

}  // namespace
}  // namespace sluice::replication::peer_link_test
