// engine/replication/catch_up_reader: which batches are read back for a follower, when, and that
// what leaves is what was written. On a real disk.
#include "engine/replication/catch_up_reader.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "tests/raft/test_node.h"
#include "tests/storage/stream_on_disk.h"

namespace sluice::replication::catch_up_reader_test {
namespace {

using group::Group;

constexpr NodeId kPeer{2};
constexpr std::uint32_t kBatchBytesMax = 512u << 10;
/// Four such batches fill a window of 1 MiB but for a little, and the fifth is read whole, too.
constexpr std::size_t kPayloadBytes = 250'000;
constexpr std::size_t kBatchesPerRead = 5;

class CatchUpReaderTest : public testing::Test, private CatchUpReader::Events {
 protected:
  void SetUp() override { start(); }
  void TearDown() override { stop(); }

  /// A new process: what was written before is on the disk alone.
  void start(std::uint64_t bytes_per_s = std::uint64_t{1} << 50) {
    stop();
    stream_.catch_up_bytes_per_s = bytes_per_s;
    (void)stream_.start(storage::StreamOnDisk::options(4u << 20, 2 * kBatchBytesMax));
    stream_.write_mark();
    // The disk does not rest, however long the test takes.
    stream_.disk.commit_ns = stream_.io().now_ns() + std::uint64_t{3600} * 1'000'000'000;
    CatchUpReader::Events& events = *this;
    reader_ = std::make_unique<CatchUpReader>(
        stream_.io(), CatchUpReader::Options{.peer = kPeer, .batch_bytes_max = kBatchBytesMax},
        stream_.commit(), events);
  }
  void stop() {
    if (!reader_) return;
    reader_->stop();
    while (!reader_->gone()) stream_.io().run_once();
    reader_.reset();
  }

  /// A group that this node leads, and of which the follower has nothing.
  Group& add_group(std::uint32_t id) {
    raft::Options options = raft::options_for(2);
    options.inflight_bytes_max = options.uncommitted_bytes_max = 1u << 30;
    groups_.push_back(std::make_unique<Group>(GroupId(id), options, raft::HardState{},
                                              raft::LogView{}, segments::GroupIndex{},
                                              group::ProducerTable(1)));
    raft::make_leader_without_noop(groups_.back()->raft, 2);
    return *groups_.back();
  }
  /// Appends so many batches of one entry.
  void write(Group& group, int batches, std::size_t payload_bytes = kPayloadBytes,
             bool waits = true) {
    std::vector<std::uint64_t> buffer(BatchBuilder::size_for(payload_bytes) / 8 + 1);
    const std::vector<std::byte> payload(payload_bytes, std::byte(group.id.value()));
    for (int i = 0; i < batches; ++i) {
      BatchBuilder builder(std::as_writable_bytes(std::span(buffer)),
                           {.cluster = ClusterId(7), .group = group.id});
      ASSERT_TRUE(builder.append(payload));
      const BatchView batch = builder.finish();
      const auto place = group.raft.noop_due() ? group.raft.propose_noop(batch.size_bytes())
                                               : *group.raft.propose(1, batch.size_bytes());
      seal_batch(std::as_writable_bytes(std::span(buffer)).first(batch.size_bytes()),
                 {place.term, place.first_index, group.index.last_checksum(), 1});
      while (stream_.commit().make_room(batch.size_bytes()) != storage::GroupCommit::Room::kYes)
        stream_.turn();
      const auto location = stream_.commit().append_batch(batch).location;
      group.index.append(batch, location);
      if (waits) stream_.run_until(location.seq);
    }
  }
  /// The follower has the first `count` batches of the group.
  void acknowledge(Group& group, std::size_t count) {
    const Index last = group.index.batch(count - 1).last_index();
    group.raft.on_append_sent(kPeer, last, 1);
    group.raft.step(kPeer, raft::AppendReply{.term = group.raft.term(), .match_index = last});
  }

  /// In a frame of its own.
  void read(Group& asking, std::size_t position, std::initializer_list<Group*> waiting = {}) {
    Ring<Group*> queue;
    for (Group* group : waiting) queue.push_back(group);
    reader_->begin_frame();
    reader_->read(asking, position, queue);
  }
  /// Until the reader says something.
  void wait() {
    for (const int before = events_; events_ == before;) stream_.turn();
  }
  [[nodiscard]] bool has(const Group& group, std::size_t position) {
    const auto found = reader_->find(group, position);
    return found.bytes.size() == group.index.batch(position).location.size_bytes;
  }
  [[nodiscard]] bool is_damaged(const Group& group, std::size_t position) {
    return stream_.commit().obstacles().is_damaged(group.index.batch(position));
  }
  [[nodiscard]] std::string file_of(const Group& group, std::size_t position) const {
    const Epoch epoch = group.index.batch(position).location.epoch;
    return stream_.root() + "/" + segments::SegmentLog::segment_name(epoch);
  }

  storage::StreamOnDisk stream_;
  std::vector<std::unique_ptr<Group>> groups_;
  std::unique_ptr<CatchUpReader> reader_;
  int events_ = 0;
  Group* trimmed_ = nullptr;
  std::string damage_;

 private:
  void on_catch_up_due() override { ++events_; }
  void on_read_postponed(Group&) override { ++events_; }
  void on_trimmed(Group& group) override {
    ++events_;
    trimmed_ = &group;
  }
  void on_log_damaged(const std::string& what) override {
    ++events_;
    damage_ = what;
  }
};

TEST_F(CatchUpReaderTest, ReadsAGroupsBatchesAndSaysOnceThatTheyAreReady) {
  Group& group = add_group(1);
  write(group, 8);
  start();
  EXPECT_FALSE(has(group, 0));
  read(group, 0);
  EXPECT_TRUE(reader_->reads_for(group));
  EXPECT_EQ(reader_->take_ready(), nullptr);
  wait();
  EXPECT_FALSE(reader_->reads_for(group));
  EXPECT_EQ(reader_->take_ready(), &group);
  EXPECT_EQ(reader_->take_ready(), nullptr);
  for (std::size_t i = 0; i < 8; ++i) EXPECT_EQ(has(group, i), i < kBatchesPerRead) << i;
}

TEST_F(CatchUpReaderTest, ReadsOnlyTheBatchesOfTheGroupsThatWait) {
  Group& asking = add_group(1);
  Group& waiting = add_group(2);
  Group& other = add_group(3);
  constexpr std::size_t kRounds = 12;
  for (std::size_t i = 0; i < kRounds; ++i) {
    for (Group* group : {&asking, &waiting}) {
      write(*group, 1, 10'000);
      write(other, 1, 100'000);
    }
  }
  start();
  read(asking, 0, {&waiting});
  wait();
  for (std::size_t i = 0; i < kRounds; ++i) EXPECT_TRUE(has(asking, i) && has(waiting, i)) << i;
  for (std::size_t i = 0; i < 2 * kRounds; ++i) EXPECT_FALSE(has(other, i)) << i;
}

TEST_F(CatchUpReaderTest, OneReadIsUnderWayAndOneIsTriedForAFrame) {
  Group& group = add_group(1);
  Group& other = add_group(2);
  write(group, 6);
  write(other, 1);
  start();
  read(group, 0);
  read(other, 0);
  EXPECT_TRUE(reader_->reads_for(group));
  wait();
  ASSERT_EQ(reader_->take_ready(), &group);
  reader_->read(other, 0, {});
  EXPECT_FALSE(reader_->reads_for(other)) << "a read was tried for this frame";
  read(other, 0);
  EXPECT_TRUE(reader_->reads_for(other));
}

TEST_F(CatchUpReaderTest, AWindowIsKeptWhileAFrameHasBytesOfIt) {
  Group& group = add_group(1);
  write(group, 3 * kBatchesPerRead);
  start();
  read(group, 0);
  wait();
  ASSERT_EQ(reader_->take_ready(), &group);
  std::uint32_t* const sends = reader_->find(group, 0).references;
  ASSERT_NE(sends, nullptr);
  ++*sends;  // a frame with these bytes is on its way
  read(group, kBatchesPerRead);
  wait();
  ASSERT_EQ(reader_->take_ready(), &group);
  reader_->begin_frame();
  ASSERT_TRUE(has(group, kBatchesPerRead));  // and these join the next one
  reader_->read(group, 2 * kBatchesPerRead, {});
  EXPECT_FALSE(reader_->reads_for(group));
  --*sends;
  read(group, 2 * kBatchesPerRead);
  EXPECT_TRUE(reader_->reads_for(group));
  wait();
  EXPECT_FALSE(has(group, 0));
  EXPECT_TRUE(has(group, kBatchesPerRead));
  EXPECT_TRUE(has(group, 2 * kBatchesPerRead));
}

TEST_F(CatchUpReaderTest, AWindowIsKeptForAGroupThatWaits) {
  Group& first = add_group(1);
  Group& second = add_group(2);
  Group& third = add_group(3);
  for (Group* group : {&first, &second, &third}) write(*group, kBatchesPerRead);
  start();
  read(first, 0);
  wait();
  ASSERT_EQ(reader_->take_ready(), &first);
  read(second, 0, {&first});
  wait();
  ASSERT_EQ(reader_->take_ready(), &second);
  read(third, 0, {&first, &second});
  EXPECT_FALSE(reader_->reads_for(third));
  read(third, 0, {&second});
  EXPECT_TRUE(reader_->reads_for(third));
  wait();
  EXPECT_FALSE(has(first, 0));
  EXPECT_TRUE(has(second, 0));
}

TEST_F(CatchUpReaderTest, S25_TheGroupThatIsFurthestBehindComesFirstButNotAlways) {
  Group& behind = add_group(1);
  Group& asking = add_group(2);
  write(behind, 8 * kBatchesPerRead);
  write(asking, 1);
  start();
  int reads_for_asking = 0;
  for (std::size_t has = 0; has < 7 * kBatchesPerRead;) {
    read(asking, 0, {&behind});
    wait();
    if (reader_->take_ready() == &asking) {
      ++reads_for_asking;
    } else {
      acknowledge(behind, has += kBatchesPerRead);
    }
  }
  EXPECT_EQ(reads_for_asking, 0);
  read(asking, 0, {&behind});
  EXPECT_TRUE(reader_->reads_for(asking)) << "it would wait until the others are where it is";
}

TEST_F(CatchUpReaderTest, ManyGroupsThatAreBehindShareOneWalkThroughTheSegments) {
  constexpr std::uint32_t kGroups = 2000, kRounds = 6;
  std::vector<Group*> order;
  for (std::uint32_t id = 0; id < kGroups; ++id) order.push_back(&add_group(id));
  std::minstd_rand random(1);
  for (std::uint32_t round = 0; round < kRounds; ++round) {
    std::ranges::shuffle(order, random);
    for (Group* group : order) write(*group, 1, 2000, /*waits=*/group == order.back());
  }
  start();
  std::vector<std::size_t> sent(kGroups);
  std::uint64_t sent_bytes = 0;
  for (;;) {
    Ring<Group*> waiting;
    for (Group* group : order) {
      std::size_t& count = sent[group->id.value()];
      for (; count < kRounds && has(*group, count); acknowledge(*group, ++count))
        sent_bytes += group->index.batch(count).location.size_bytes;
      if (count < kRounds) waiting.push_back(group);
    }
    if (waiting.empty()) break;
    Group& asking = *waiting.front();
    waiting.pop_front();
    reader_->begin_frame();
    reader_->read(asking, sent[asking.id.value()], waiting);
    wait();
    (void)reader_->take_ready();
  }
  const std::uint64_t read_bytes = stream_.commit().scheduler().counters(DiskWork::kCatchUp).bytes;
  EXPECT_GE(read_bytes, sent_bytes);
  EXPECT_LE(read_bytes, sent_bytes * 13 / 10);
}

TEST_F(CatchUpReaderTest, AReadThatHasToKeepPaceBeginsLater) {
  Group& group = add_group(1);
  write(group, 2 * kBatchesPerRead);
  start(100u << 20);
  const std::uint64_t began_ns = stream_.io().now_ns();
  read(group, 0);
  wait();
  ASSERT_EQ(reader_->take_ready(), &group);
  for (read(group, kBatchesPerRead); !reader_->reads_for(group); read(group, kBatchesPerRead)) {
    wait();
    EXPECT_EQ(reader_->take_ready(), nullptr) << "only its time has come";
  }
  EXPECT_GE(stream_.io().now_ns() - began_ns, 10'000'000u) << "1 MiB";
}

/// The link passes over the waiting groups meanwhile, so an event must end each such time.
TEST_F(CatchUpReaderTest, GroupsMustWaitOnlyForAReadOrForTheTimerOfThePace) {
  Group& group = add_group(1);
  write(group, 2 * kBatchesPerRead);
  start(1);
  EXPECT_FALSE(reader_->must_wait());
  read(group, 0);
  EXPECT_TRUE(reader_->must_wait());
  wait();
  ASSERT_EQ(reader_->take_ready(), &group);
  EXPECT_FALSE(reader_->must_wait()) << "only the next read() sets the timer";
  read(group, kBatchesPerRead);
  EXPECT_TRUE(reader_->must_wait());
}

TEST_F(CatchUpReaderTest, AGroupWhoseSegmentIsGoneWasTrimmed) {
  Group& group = add_group(1);
  write(group, 1);
  start();
  std::filesystem::remove(file_of(group, 0));
  read(group, 0);
  wait();
  EXPECT_EQ(trimmed_, &group);
  EXPECT_EQ(reader_->take_ready(), nullptr);
  EXPECT_EQ(damage_, "");
}

TEST_F(CatchUpReaderTest, S28_ABatchThatIsNotWhatWasWrittenDoesNotLeave) {
  Group& group = add_group(1);
  Group& other = add_group(2);
  write(group, 2);
  write(other, 1);
  start();
  std::fstream file(file_of(group, 1), std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(group.index.batch(1).location.offset + kPayloadBytes / 2);
  file.put('x').flush();
  read(group, 0);
  wait();
  EXPECT_TRUE(has(group, 0));
  EXPECT_FALSE(has(group, 1));
  EXPECT_FALSE(is_damaged(group, 0));
  EXPECT_TRUE(is_damaged(group, 1));
  ASSERT_EQ(reader_->take_ready(), &group);
  read(group, 1);
  EXPECT_FALSE(reader_->reads_for(group)) << "it waits for the repair";
  read(other, 0);
  EXPECT_TRUE(reader_->reads_for(other));
  EXPECT_EQ(damage_, "");
}

TEST_F(CatchUpReaderTest, S28_ASegmentThatEndsTooEarlyIsDamaged) {
  Group& group = add_group(1);
  write(group, 2);
  start();
  std::filesystem::resize_file(file_of(group, 1),
                               group.index.batch(1).location.offset / 4096 * 4096);
  read(group, 1);
  wait();
  ASSERT_EQ(reader_->take_ready(), &group);
  ASSERT_FALSE(has(group, 1));
  EXPECT_TRUE(is_damaged(group, 1));
  EXPECT_EQ(damage_, "");
}

}  // namespace
}  // namespace sluice::replication::catch_up_reader_test
