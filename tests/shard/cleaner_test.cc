// engine/upkeep/cleaner on a full disk.
#include "engine/upkeep/cleaner.h"

#include <gtest/gtest.h>

#include "engine/io/blocking.h"
#include "tests/group/lone_node.h"
#include "tests/storage/full_disk_io.h"

namespace sluice::upkeep {
namespace {

/// The first segment is dead but for a group's vote and its no-op, which is not committed.
class CleanerTest : public testing::Test {
 protected:
  void SetUp() override {
    node_.add({NodeId(1), NodeId(2), NodeId(3)});
    node_.win_votes();
    node_.groups().propose_noop(node_.group());
    storage::GroupCommit& commit = node_.commit();
    const std::vector<std::byte> padding(56u << 10);
    while (!commit.full()) {
      static_cast<storage::FullDiskIo&>(node_.io()).is_full |= commit.log().empty_segments() > 0;
      if (commit.make_room(padding.size()) == storage::GroupCommit::Room::kYes) {
        commit.log().release(commit.append_producers(GroupId(0), padding),
                             segments::RecordKind::kProducers);
      }
      turn();
    }
    while (!commit.idle()) turn();
  }
  void TearDown() override {
    cleaner_.stop();
    while (!cleaner_.gone()) turn();
  }
  void turn() {
    node_.commit().pump();
    io::Io& io = node_.io();
    (void)io::run_blocking(io, [&](io::Completion& c) { io.timer(c, io.now_ns() + 200'000); });
  }

  group::LoneNode node_{std::make_unique<storage::FullDiskIo>(storage::StreamOnDisk::make_io())};
  replication::PeerDirectories peers_{node_.commit(), {}};
  Cleaner cleaner_{node_.io(), node_.commit(), node_.groups(), peers_,
                   [](const std::string& why) { ADD_FAILURE() << why; }};
};

TEST_F(CleanerTest, S36_APassHasItsRoomFromTheMomentOfItsPlan) {
  cleaner_.tick();
  EXPECT_TRUE(node_.commit().cleaning());
}

TEST_F(CleanerTest, S36_ItDoesNotWaitForACommit) {
  for (int ticks = 0; node_.group().index.batch(0).location.epoch == Epoch(1); ++ticks) {
    ASSERT_LT(ticks, 20'000);
    cleaner_.tick();
    turn();
  }
  EXPECT_EQ(node_.group().raft.commit_index(), Index{});
}

}  // namespace
}  // namespace sluice::upkeep
