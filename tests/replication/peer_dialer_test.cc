// engine/replication/peer_dialer: when a peer is dialled, and which answer makes a connection one
// that counts. Sockets and clock are in memory; what is remembered of peers is on a real disk.
#include "engine/replication/peer_dialer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/client/fake_io.h"
#include "tests/storage/stream_on_disk.h"
#include "wire/checksum.h"

namespace sluice::replication::peer_dialer_test {
namespace {

constexpr std::uint64_t kMs = 1'000'000;
constexpr NodeId kSelf{1}, kPeer{2};
constexpr DirectoryId kDirectory{5, 6}, kOtherDirectory{7, 8};
constexpr std::uint32_t kBatchBytesMax = 1u << 20;
constexpr const char* kCluster = "test";

/// What a reply to a hello says; by default that all is well.
struct Reply {
  Errc code = Errc::kOk;
  std::string message{};
  std::string_view cluster = kCluster;
  NodeId node = kPeer;
  DirectoryId directory = kDirectory;
  std::uint32_t batch_bytes_max = kBatchBytesMax;
  Features features = kFloor;
};

std::vector<std::byte> frame_of(FrameKind kind, flatbuffers::FlatBufferBuilder& envelope) {
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  std::vector<std::byte> frame(frame_prefix_bytes(bytes.size()));
  write_frame_prefix(frame, kind, bytes, 0);
  return frame;
}

std::vector<std::byte> frame_of(const Reply& reply) {
  flatbuffers::FlatBufferBuilder envelope;
  const auto message = reply.message.empty() ? 0 : envelope.CreateString(reply.message);
  const wire::DirectoryIdBytes directory(reply.directory.high, reply.directory.low);
  wire::HelloReplyBuilder built(envelope);
  built.add_code(static_cast<std::uint16_t>(reply.code));
  built.add_message(message);
  built.add_cluster(cluster_id_of(reply.cluster).value());
  built.add_node_id(reply.node.value());
  built.add_directory_id(&directory);
  built.add_shards(1);
  built.add_batch_bytes_max(reply.batch_bytes_max);
  built.add_features(reply.features);
  built.add_is_current(true);
  envelope.Finish(built.Finish());
  return frame_of(FrameKind::kHelloReply, envelope);
}

std::vector<std::byte> empty_messages() {
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreatePeerMessages(envelope));
  return frame_of(FrameKind::kPeerMessages, envelope);
}

class PeerDialerTest : public testing::Test,
                       private client::FakePeer,
                       private PeerDialer::Events,
                       private net::Connection::Owner {
 protected:
  using client::FakePeer::Dial;

  void SetUp() override {
    (void)stream_.start(storage::StreamOnDisk::options(1u << 20, 64u << 10));
    stream_.write_mark();
    io_.add_peer("peer", *this);
    start({{kPeer, {.directory = kDirectory, .at = {}}}});
  }
  void start(const std::map<NodeId, segments::PeerState>& known) {
    directories_ = std::make_unique<PeerDirectories>(stream_.commit(), known);
    PeerDialer::Events& events = *this;
    dialer_ = std::make_unique<PeerDialer>(io_,
                                           PeerDialer::Options{.peer = kPeer,
                                                               .addresses = {"peer"},
                                                               .self = {.cluster_name = kCluster,
                                                                        .node = kSelf,
                                                                        .directory = {3, 4},
                                                                        .shard = ShardId(0),
                                                                        .shards = 1,
                                                                        .groups = 9},
                                                               .batch_bytes_max = kBatchBytesMax},
                                           *directories_, events);
  }
  void TearDown() override {
    dialer_->stop();
    if (connection_) connection_->close();
    while (!dialer_->gone() || (connection_ && !connection_->gone())) io_.run_once();
  }

  /// A tick each millisecond.
  void run_ms(int ms) {
    for (int i = 0; i < ms; ++i) {
      if (!connection_) dialer_->tick();
      io_.run_ms(1);
    }
  }
  void listen_at(const std::string& address) { io_.add_peer(address, *this); }
  void answer(const Reply& reply) { io_.peer_sends(socket_, frame_of(reply)); }
  [[nodiscard]] bool closed() {
    io_.run_ms(0);
    return dialer_->connection() == nullptr || dialer_->connection()->gone();
  }

  client::FakeIo io_;
  storage::StreamOnDisk stream_;
  std::unique_ptr<PeerDirectories> directories_;
  std::unique_ptr<PeerDialer> dialer_;

  // The peer.
  Dial dial_ = Dial::kAccepted;
  int socket_ = 0;  // the newest
  std::vector<std::uint64_t> dialled_ms_;
  std::vector<std::byte> received_;

  // What the dialer said.
  std::vector<std::string> refusals_;
  std::unique_ptr<net::Connection> connection_;
  int frames_ = 0;  // on that connection

 private:
  Dial on_dial(int socket) override {
    socket_ = socket;
    dialled_ms_.push_back(io_.now_ns() / kMs);
    return dial_;
  }
  void on_bytes(int, std::span<const std::byte> bytes) override {
    received_.insert(received_.end(), bytes.begin(), bytes.end());
  }
  void on_dialled(std::unique_ptr<net::Connection> connection) override {
    connection_ = std::move(connection);
    connection_->hand_to(*this);
  }
  void on_refused(const std::string& why) override { refusals_.push_back(why); }
  void on_released(std::span<const std::uint8_t>) override {}
  net::Connection::Taken on_frame(net::Connection&, const FrameView&) override {
    ++frames_;
    return net::Connection::Taken::kYes;
  }
  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection&) override { dialer_->back_off(); }
};

TEST(LaneTest, EachGroupHasOneLaneAndBothEndsKnowIt) {
  for (std::uint32_t own = 1; own <= 8; ++own) {
    for (std::uint32_t other = 1; other <= 8; ++other) {
      for (std::uint32_t g = 0; g < own * other; ++g) {
        const auto lanes = lanes_of(ShardId(g % own), own, other);
        EXPECT_EQ(std::ranges::count_if(lanes, [&](Lane lane) { return lane.carries(GroupId(g)); }),
                  1);
        EXPECT_EQ(lanes.size(), std::lcm(own, other) / own) << "no lane is without groups";
        const auto back = lanes_of(ShardId(g % other), other, own);
        EXPECT_EQ(std::ranges::count(back, Lane{ShardId(g % own), own}), 1);
      }
    }
  }
}

TEST_F(PeerDialerTest, TheHelloSaysWhoDialsWhom) {
  run_ms(1);
  const auto frame = parse_frame(received_, received_.size());
  ASSERT_TRUE(frame && frame->kind == FrameKind::kHello);
  const wire::Hello& hello = **envelope_as<wire::Hello>(*frame);
  EXPECT_EQ(hello.role(), wire::Role::Peer);
  EXPECT_EQ(hello.cluster(), cluster_id_of(kCluster).value());
  EXPECT_EQ(hello.node_id(), kSelf.value());
  EXPECT_EQ(hello.target_node_id(), kPeer.value());
  EXPECT_EQ(hello.directory_id()->high(), 3u);
  EXPECT_EQ(hello.groups(), 9u);
}

TEST_F(PeerDialerTest, AConnectionIsHandedOverWhenThePeerAcceptedTheHello) {
  run_ms(1);
  EXPECT_FALSE(connection_);
  ASSERT_NE(dialer_->connection(), nullptr);
  // What follows the reply at once is for the new owner already.
  auto bytes = frame_of(Reply{});
  const auto next = empty_messages();
  bytes.insert(bytes.end(), next.begin(), next.end());
  io_.peer_sends(socket_, bytes);
  run_ms(1);
  ASSERT_TRUE(connection_);
  EXPECT_EQ(frames_, 1);
  EXPECT_EQ(dialer_->connection(), nullptr);
  EXPECT_TRUE(refusals_.empty());
  EXPECT_EQ(dialled_ms_.size(), 1u);
}

TEST_F(PeerDialerTest, APeerThatAnswersAtTwoUnlistedAddressesIsConnected) {
  listen_at("name");
  listen_at("number");
  dialer_->set_addresses({"gone"}, {"name", "number"});
  for (std::size_t ms = 0, answered = 0; ms < 5000 && !connection_; ++ms) {
    run_ms(1);
    if (std::exchange(answered, dialled_ms_.size()) != dialled_ms_.size()) answer({});
  }
  EXPECT_TRUE(connection_);
  EXPECT_EQ(dialled_ms_.size(), 3u);
}

TEST_F(PeerDialerTest, APeerThatRefusesToConnectIsDialledEverLessOften) {
  dial_ = Dial::kRefused;
  run_ms(5000);
  ASSERT_GT(dialled_ms_.size(), 10u);
  std::uint64_t backoff_ms = PeerDialer::kBackoffNsMin / kMs;
  for (std::size_t i = 1; i < dialled_ms_.size(); ++i) {
    const std::uint64_t waited_ms = dialled_ms_[i] - dialled_ms_[i - 1];
    EXPECT_GE(waited_ms, backoff_ms / 2) << i;
    EXPECT_LE(waited_ms, backoff_ms + 1) << i;
    backoff_ms = std::min(2 * backoff_ms, PeerDialer::kBackoffNsMax / kMs);
  }
}

TEST_F(PeerDialerTest, ALostConnectionIsDialledAgainSoonHoweverLongThePeerWasAway) {
  dial_ = Dial::kRefused;
  run_ms(5000);
  dial_ = Dial::kAccepted;
  run_ms(1000);
  answer({});
  run_ms(1);
  ASSERT_TRUE(connection_);
  io_.peer_closes(socket_);
  run_ms(1);
  ASSERT_TRUE(connection_->gone());
  connection_.reset();
  const std::size_t before = dialled_ms_.size();
  run_ms(PeerDialer::kBackoffNsMin / kMs);
  EXPECT_EQ(dialled_ms_.size(), before + 1);
}

TEST_F(PeerDialerTest, AConnectThatHangsIsGivenUp) {
  dial_ = Dial::kNoAnswer;
  run_ms(2000);
  EXPECT_EQ(dialled_ms_.size(), 1u);
  run_ms(100);
  EXPECT_EQ(dialled_ms_.size(), 2u);
}

TEST_F(PeerDialerTest, AHelloWithoutAnAnswerIsGivenUp) {
  run_ms(2000);
  EXPECT_EQ(dialled_ms_.size(), 1u);
  run_ms(100);
  EXPECT_EQ(dialled_ms_.size(), 2u);
}

TEST_F(PeerDialerTest, ThePeerMayRefuseTheHello) {
  run_ms(1);
  answer({.code = Errc::kWrongCluster, .message = "not of this cluster"});
  EXPECT_TRUE(closed());
  EXPECT_EQ(refusals_, std::vector<std::string>{"not of this cluster"});
  run_ms(PeerDialer::kBackoffNsMin / kMs + 1);
  EXPECT_EQ(dialled_ms_.size(), 2u) << "it goes on trying";
}

TEST_F(PeerDialerTest, WhoeverAnswersMustBeThePeerThatWasDialled) {
  const std::vector<std::pair<Reply, std::string>> cases{
      {{.code = Errc::kOverloaded}, std::string(code_name(Errc::kOverloaded))},
      {{.cluster = "other"}, "another cluster"},
      {{.node = NodeId(3)}, "another node"},
      {{.features = kFloor >> 1}, "node 2 runs a program older than Sluice 0.5.0"},
      {{.batch_bytes_max = kBatchBytesMax - 1}, "--batch-bytes-max"}};
  for (const auto& [reply, why] : cases) {
    refusals_.clear();
    const std::size_t before = dialled_ms_.size();
    while (dialled_ms_.size() == before) run_ms(1);
    answer(reply);
    EXPECT_TRUE(closed()) << why;
    ASSERT_EQ(refusals_.size(), 1u) << why;
    EXPECT_NE(refusals_[0].find(why), std::string::npos) << refusals_[0];
    EXPECT_FALSE(connection_) << why;
  }
}

TEST_F(PeerDialerTest, AnythingButAReplyToTheHelloClosesTheConnection) {
  run_ms(1);
  io_.peer_sends(socket_, empty_messages());
  EXPECT_TRUE(closed());
  EXPECT_TRUE(refusals_.empty());
}

TEST_F(PeerDialerTest, S56_APeerWithAnotherDirectoryIsRefused) {
  run_ms(1);
  answer({.directory = kOtherDirectory});
  EXPECT_TRUE(closed());
  ASSERT_EQ(refusals_.size(), 1u);
  EXPECT_NE(refusals_[0].find("sluice member replace 2"), std::string::npos) << refusals_[0];
}

TEST_F(PeerDialerTest, S56_ANewPeerWaitsUntilItsDirectoryIsDurable) {
  start({});
  run_ms(1);
  answer({});
  run_ms(1);
  EXPECT_FALSE(connection_);
  ASSERT_TRUE(dialer_->connection()->stalled());
  stream_.run_until(stream_.commit().next_seq());
  dialer_->connection()->resume();
  EXPECT_TRUE(connection_);
}

}  // namespace
}  // namespace sluice::replication::peer_dialer_test
