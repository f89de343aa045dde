// engine/replication/peer_directories: a peer is who it was, or it is refused (S56). On a real
// disk, for what is remembered counts only when it is durable.
#include "engine/replication/peer_directories.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/storage/stream_on_disk.h"

namespace sluice::replication::peer_directories_test {
namespace {

using Answer = PeerDirectories::Answer;

constexpr std::uint64_t kMinuteNs = 60'000'000'000;
constexpr NodeId kPeer{2};
constexpr DirectoryId kOld{1, 1}, kNew{2, 2}, kThird{3, 3};

class PeerDirectoriesTest : public testing::TestWithParam<FsyncPolicy::Kind> {
 protected:
  void SetUp() override { start(); }
  void TearDown() override { end(); }

  /// A new process, which finds what the one before left.
  void start() {
    end();
    const std::uint32_t block = segments::kBlockBytes;
    const group::Recovered found =
        stream_.start(storage::StreamOnDisk::options(16 * block, 4 * block), policy());
    stream_.write_mark();
    peers_ = std::make_unique<PeerDirectories>(stream_.commit(), found.peers);
    stored_ = found.peers;
  }
  void end() {
    peers_.reset();
    stream_.end();
  }
  /// What becomes of a hello that is looked at until it is taken or refused.
  Answer meet(NodeId peer, DirectoryId directory) {
    for (;;) {
      const Answer answer = peers_->meet(peer, directory, kFeatures);
      if (answer != Answer::kLater) return answer;
      stream_.run_until(stream_.commit().next_seq());
    }
  }

  /// Fills segments until the oldest one is kept for its records of peers alone. Returns it.
  Epoch fill_until_records_are_old() {
    std::optional<Epoch> blocked;
    for (int chunks = 0; chunks < 60 && !blocked; ++chunks) {
      const ChunkSeq mark = stream_.commit().next_seq();
      stream_.commit().write_mark();
      stream_.run_until(mark, /*sync=*/true);
      blocked = stream_.commit().log().blocked_by_states();
    }
    EXPECT_TRUE(blocked);
    return blocked.value_or(Epoch{});
  }

  static FsyncPolicy policy() { return {.kind = GetParam(), .interval_ns = kMinuteNs}; }

  storage::StreamOnDisk stream_;
  std::map<NodeId, segments::PeerState> stored_;  // at the last start
  std::unique_ptr<PeerDirectories> peers_;
};

std::string name_of(FsyncPolicy::Kind kind) {
  switch (kind) {
    case FsyncPolicy::Kind::kAlways:
      return "Always";
    case FsyncPolicy::Kind::kInterval:
      return "Interval";
    case FsyncPolicy::Kind::kNever:
      return "Never";
  }
  return "";
}

// Under `never` nothing but the record itself asks for a sync: without that these tests do not end.
INSTANTIATE_TEST_SUITE_P(Policies, PeerDirectoriesTest,
                         testing::Values(FsyncPolicy::Kind::kAlways, FsyncPolicy::Kind::kInterval,
                                         FsyncPolicy::Kind::kNever),
                         [](const auto& kind) { return name_of(kind.param); });

TEST_P(PeerDirectoriesTest, AfterACutOnlyADirectoryThatHasTakenPartIsMet) {
  peers_->set_forgetful(true);
  EXPECT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kLater);
  peers_->vouch(kPeer, kOld);
  EXPECT_EQ(meet(kPeer, kOld), Answer::kSame);
  peers_->vouch(kPeer, kNew);
  EXPECT_EQ(meet(kPeer, kNew), Answer::kOther);
}

TEST_P(PeerDirectoriesTest, APeerThatOnlyTheCopyHasTakesPartAndGetsARecordOfTheCurrentVersion) {
  peers_ = std::make_unique<PeerDirectories>(
      stream_.commit(), std::map<NodeId, segments::PeerState>{{kPeer, {kOld, 1, {}}}});
  EXPECT_EQ(peers_->meet(kPeer, kOld, kFeatures), Answer::kSame);
  stream_.run_until(stream_.commit().next_seq());
  start();
  EXPECT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kOther);
  EXPECT_EQ(stored_.at(kPeer).version, kVersion);
}

TEST_P(PeerDirectoriesTest, S56_AnotherDirectoryIsRefusedEvenBeforeTheFirstIsDurable) {
  EXPECT_EQ(peers_->meet(kPeer, kOld, kFeatures), Answer::kLater);
  EXPECT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kOther);
  EXPECT_EQ(meet(kPeer, kOld), Answer::kSame);
  EXPECT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kOther);
  EXPECT_EQ(meet(NodeId(3), kNew), Answer::kSame) << "another peer is another matter";
}

TEST_P(PeerDirectoriesTest, S56_ARestartRemembers) {
  EXPECT_EQ(meet(kPeer, kOld), Answer::kSame);
  start();
  EXPECT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kOther);
  EXPECT_EQ(peers_->meet(kPeer, kOld, kFeatures), Answer::kSame) << "it is durable already";
}

TEST_P(PeerDirectoriesTest, S56_ADirectoryThatWasNeverDurableIsNotRemembered) {
  EXPECT_EQ(peers_->meet(kPeer, kOld, kFeatures), Answer::kLater);
  start();  // before its chunk was written
  EXPECT_EQ(meet(kPeer, kNew), Answer::kSame);
}

TEST_P(PeerDirectoriesTest, S56_OldRecordsMoveSoThatTheirSegmentsAreFree) {
  EXPECT_EQ(meet(kPeer, kOld), Answer::kSame);
  EXPECT_EQ(meet(NodeId(3), kNew), Answer::kSame);
  const Epoch blocked = fill_until_records_are_old();
  peers_->write_due_records();
  EXPECT_FALSE(stream_.commit().log().blocked_by_states());
  EXPECT_GT(stream_.commit().log().oldest_epoch(), blocked);
  EXPECT_EQ(peers_->meet(kPeer, kOld, kFeatures), Answer::kSame) << "what was durable stays so";
  stream_.run_until(stream_.commit().next_seq());
  start();
  EXPECT_EQ(peers_->meet(kPeer, kOld, kFeatures), Answer::kSame);
  EXPECT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kOther);
  EXPECT_EQ(peers_->meet(NodeId(3), kNew, kFeatures), Answer::kSame);
}

TEST_P(PeerDirectoriesTest, S56_ARefusalNamesBothDirectoriesAndTheWayOut) {
  EXPECT_EQ(meet(kPeer, kOld), Answer::kSame);
  ASSERT_EQ(peers_->meet(kPeer, kNew, kFeatures), Answer::kOther);
  using Reader = PeerDirectories::Reader;
  const std::string line = peers_->refusal(NodeId(1), kPeer, kNew, Reader::kOperator);
  for (const char* part : {"node 2", "node 1", "00000000000000010000000000000001",
                           "00000000000000020000000000000002", "sluice member replace 2"}) {
    EXPECT_NE(line.find(part), std::string::npos) << part << " in " << line;
  }
  EXPECT_EQ(line.find('\n'), std::string::npos);
  const std::string told = peers_->refusal(NodeId(1), kPeer, kNew, Reader::kPeer);
  EXPECT_EQ(told.find("00000000000000010000000000000001"), std::string::npos) << told;
}

}  // namespace
}  // namespace sluice::replication::peer_directories_test
